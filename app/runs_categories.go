package app

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// builtInService is the name of the key in DIR/keys/service.*.
const builtInService = string(keyring.RoleService)

// runPublishCheck returns the function for runs.Deps.MayPublish.
func (a *App) runPublishCheck() func(string, status.ConversationID, status.Category, status.Category) bool {
	permits := a.publishPermissions()
	return func(name string, c status.ConversationID, used, other status.Category) bool {
		may := func(k keyring.Key, cat status.Category) bool {
			return k.MayPublish(c, cat) && (cat == text.AnyCategory || permits(k, c, cat))
		}
		switch builtIn := (keyring.Key{Role: keyring.RoleService}); name {
		case builtInService:
			return may(builtIn, other)
		case "":
			all := append(a.keyring.Page("", keyring.MaxKeys), builtIn)
			return !slices.ContainsFunc(all, func(k keyring.Key) bool { return may(k, used) && !may(k, other) })
		}
		k, ok := a.keyring.Get(keyring.Name(name))
		return ok && may(k, other)
	}
}

// requesterKeyName returns the name of the key that sent a run request. A client can choose any
// reply subject, but receives only replies in its own inbox, so the inbox identifies it. For a
// request from another account, nats-server names the client.
func (a *App) requesterKeyName(m *nats.Msg) string {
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
	if k, ok := a.keyring.ByPublic(client.User); ok {
		return string(k.Name)
	}
	k, _ := a.keyring.Get(keyring.Name(client.User))
	return string(k.Name)
}
