package natsconf

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
)

// roleTemplates maps each role to the nats.conf user whose permissions named keys of that role
// get. The operator and service users are also the keys in DIR/keys. The others are generated
// at each start and never leave memory, so nobody can log in as them.
func roleTemplates() map[string]string {
	return map[string]string{"operator": "OPERATOR_KEY", "service": "SERVICE_KEY", "viewer": viewerVariable, "limited": limitedVariable, "responder": responderVariable, "manager": managerVariable}
}

const (
	viewerVariable    = "VIEWER_KEY"
	managerVariable   = "MANAGER_KEY"
	limitedVariable   = "LIMITED_KEY"
	responderVariable = "RESPONDER_KEY"
)

// Pattern returns the account and permissions that nats.conf defines for a role of named keys:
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

// deniedAPISubjects is where the context of a built-in key sends JetStream requests, to have them refused.
const deniedAPISubjects = "streams.denied.>"

// isBuiltInOnly reports whether named keys do not inherit the permission to publish to a subject.
func isBuiltInOnly(subject string) bool {
	return subject == serviceBatchSubject || subject == deniedAPISubjects
}

func permissionsOf(p *server.Permissions) jwt.Permissions {
	inherited := slices.DeleteFunc(slices.Clone(p.Publish.Allow), isBuiltInOnly)
	out := jwt.Permissions{
		Pub: jwt.Permission{Allow: inherited, Deny: p.Publish.Deny},
		Sub: jwt.Permission{Allow: p.Subscribe.Allow, Deny: p.Subscribe.Deny},
	}
	if r := p.Response; r != nil {
		out.Resp = &jwt.ResponsePermission{MaxMsgs: r.MaxMsgs, Expires: r.Expires}
	}
	return out
}

// checkRoleTemplates checks the users that define the roles of named keys. If one is missing,
// keys of that role are unavailable.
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
			allowsOtherCaller := strings.HasPrefix(subject, "admin.") && !strings.HasSuffix(subject, "."+role)
			if subject == ">" || allowsOtherCaller {
				c.errorf(keyPath("accounts"), "the user $%s may publish %q and could impersonate any key: end the subject with the caller, as in admin.conversation.*.%s", variable, subject, role)
			}
		}
		c.checkAuthUser(variable)
	}
}

// LacksJetStream reports whether the key "service" or "system" has no permission for the JetStream API,
// apart from the account's information. An operator's nats.conf may have added one.
func (c *Config) LacksJetStream(name string) bool {
	mayUseAPI := func(subject string) bool {
		return subject != "$JS.API.INFO" && server.SubjectsCollide(subject, "$JS.API.>")
	}
	for _, u := range c.Server.Nkeys {
		if u.Nkey == c.public[strings.ToUpper(name)+"_KEY"] {
			return hasAllowLists(u.Permissions) && !slices.ContainsFunc(u.Permissions.Publish.Allow, mayUseAPI)
		}
	}
	return false
}
