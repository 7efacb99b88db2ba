package natsconf

import (
	"fmt"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
)

// patterns are the users of nats.conf that say what named keys may do: those of a
// role, and the services that are limited to some conversations. Those of operator and
// service are the keys of DIR/keys as well; the others are new at each start and
// never leave the memory: nobody has them.
func roleTemplates() map[string]string {
	return map[string]string{"operator": "OPERATOR_KEY", "service": "SERVICE_KEY", "viewer": viewerVariable, "limited": limitedVariable, "responder": responderVariable, "manager": managerVariable}
}

const (
	viewerVariable    = "VIEWER_KEY"
	managerVariable   = "MANAGER_KEY"
	limitedVariable   = "LIMITED_KEY"
	responderVariable = "RESPONDER_KEY"
)

// Pattern is the account and the permissions that nats.conf gives to named keys:
// operator, viewer, manager, service, responder or limited.
func (c *Config) Pattern(name string) (account string, p jwt.Permissions, err error) {
	for _, u := range c.Server.Nkeys {
		if u.Nkey != c.public[roleTemplates()[name]] || u.Account == nil {
			continue
		}
		if name == "viewer" {
			return AccountViewers, permissionsOf(u.Permissions), nil
		}
		return u.Account.Name, permissionsOf(u.Permissions), nil
	}
	return "", p, fmt.Errorf("nats.conf has no user $%s_KEY, which defines the permissions of such keys: copy it from the built-in nats.conf", strings.ToUpper(name))
}

func permissionsOf(p *server.Permissions) jwt.Permissions {
	out := jwt.Permissions{
		Pub: jwt.Permission{Allow: p.Publish.Allow, Deny: p.Publish.Deny},
		Sub: jwt.Permission{Allow: p.Subscribe.Allow, Deny: p.Subscribe.Deny},
	}
	if r := p.Response; r != nil {
		out.Resp = &jwt.ResponsePermission{MaxMsgs: r.MaxMsgs, Expires: r.Expires}
	}
	return out
}

// checkPatterns looks at the users that named keys are made of. One may be missing:
// then there are no such keys.
func (c *checker) checkRoleTemplates() {
	for role, variable := range roleTemplates() {
		u := c.user(variable)
		if u == nil {
			continue
		}
		if !hasAllowLists(u.Permissions) {
			c.errorf(keyPath("accounts"), "the user $%s needs an allow list for publish and for subscribe: without one it has unrestricted access, as do the named keys based on it", variable)
			continue
		}
		for _, subject := range u.Permissions.Publish.Allow {
			if subject == ">" || strings.HasPrefix(subject, "admin.") && !strings.HasSuffix(subject, "."+role) {
				c.errorf(keyPath("accounts"), "the user $%s may publish %q and could impersonate any key: end the subject with the caller, as in admin.conversation.*.%s", variable, subject, role)
			}
		}
		c.checkAuthUser(variable)
	}
}
