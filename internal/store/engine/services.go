package engine

import (
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Services returns the listeners' connections that publish statuses. Operators and directory services
// are not among them.
func (e *Engine) Services() []*server.ConnInfo {
	srv := e.running()
	if srv == nil {
		return nil
	}
	return slices.DeleteFunc(remoteClients(srv), func(c *server.ConnInfo) bool {
		return c.Account != natsconf.AccountStatus && c.Account != natsconf.AccountLimited
	})
}

// remoteClients returns the listeners' clients, except for directory services.
func remoteClients(srv *server.Server) []*server.ConnInfo {
	report, err := srv.Connz(&server.ConnzOptions{Username: true, Limit: srv.NumClients() + server.DefaultConnListSize})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(report.Conns, func(c *server.ConnInfo) bool {
		isRemoteClient := c.Kind == "Client" && c.IP != ""
		return !isRemoteClient || slices.Contains(c.Tags, responderTag)
	})
}

// IsJavaScript reports whether a connection is that of nats.js.
func IsJavaScript(c *server.ConnInfo) bool { return javaScriptLanguage.MatchString(c.Lang) }

// DisconnectClient closes a connection, if it is still open.
func (e *Engine) DisconnectClient(id uint64) {
	if srv := e.running(); srv != nil {
		_ = srv.DisconnectClientByID(id) // fails if the client is gone
	}
}
