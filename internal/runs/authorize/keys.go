package authorize

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// builtInService is the name of the key in DIR/keys/service.*.
const builtInService = string(keyring.RoleService)

// MayPublish implements runs.Deps.MayPublish.
func (a *Checker) MayPublish(name string, c status.ConversationID, used, other status.Category) bool {
	may := func(k keyring.Key, cat status.Category) bool {
		return k.MayPublish(c, cat) && (cat == text.AnyCategory || a.Permits(k, c, cat))
	}
	builtIn := keyring.Key{Role: keyring.RoleService}
	switch name {
	case builtInService:
		return may(builtIn, other)
	case "":
		all := append(a.Keyring.Page("", keyring.MaxKeys), builtIn)
		return !slices.ContainsFunc(all, func(k keyring.Key) bool { return may(k, used) && !may(k, other) })
	}
	k, ok := a.Keyring.Get(keyring.Name(name))
	return ok && may(k, other)
}

// RequesterKey returns the name of the key that sent a run request. A client can choose any
// reply subject, but receives only replies in its own inbox, so the inbox identifies it. For a
// request from another account, nats-server names the client.
func (a *Checker) RequesterKey(m *nats.Msg) string {
	root, rest, _ := strings.Cut(m.Reply, ".")
	switch root {
	case status.ReplyDefault:
		return builtInService
	case status.ReplyKey:
		name, _, _ := strings.Cut(rest, ".")
		return name
	}
	info := m.Header.Values(server.ClientInfoHdr)
	if len(info) != 1 {
		return ""
	}
	var client server.ClientInfo
	if json.Unmarshal([]byte(info[0]), &client) != nil {
		return ""
	}
	if k, ok := a.Keyring.ByPublic(client.User); ok {
		return string(k.Name)
	}
	k, _ := a.Keyring.Get(keyring.Name(client.User))
	return string(k.Name)
}

// ActingKey returns the login of a NATS client's key, if it may act for the conversation's users.
func (a *Checker) ActingKey(name string, c status.ConversationID) (credential.Key, *status.Error) {
	key, _ := a.Keyring.Get(keyring.Name(name))
	login, loggedIn := a.KeyGuard.Login(name)
	switch {
	case !loggedIn || !key.ActForUsers:
		return login, status.ErrNotGranted.Withf("the key may not act for users: use one that was created with --act-for-users")
	case !key.MayPublish(c, "workflow") || !a.Permits(key, c, status.RunRequests):
		return login, status.ErrNotGranted.Withf("the key may not use the runs of conversation %s", status.Quote(string(c)))
	}
	return login, nil
}
