package engine

import (
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// Users are the users of nats.conf by the name of their variable, "SERVICE_KEY".
func (e *Engine) Users() map[string]*server.NkeyUser {
	names := []string{"SERVICE_KEY", "OPERATOR_KEY", "SYSTEM_KEY", "VIEWER_KEY", "MANAGER_KEY", "LIMITED_KEY", "RESPONDER_KEY"}
	for _, p := range natsconf.Components() {
		names = append(names, p.Variable())
	}
	users := map[string]*server.NkeyUser{}
	for _, name := range names {
		public, _ := e.KeyOf(name).PublicKey()
		for _, u := range e.conf.Server.Nkeys {
			if u.Nkey == public {
				users[name] = u
			}
		}
	}
	return users
}

// KeyOf is the key pair of a user of nats.conf.
func (e *Engine) KeyOf(variable string) nkeys.KeyPair { return e.vars.Key(variable) }

// ServerOptions are the server's options as parsed.
func (e *Engine) ServerOptions() *server.Options { return e.conf.Server }

// Server is the server of now.
func (e *Engine) Server() *server.Server { return e.srv }

// ProxyHeader writes the header of a link.
var ProxyHeader = proxyHeader

// FaultOf is what a stream's health says together with its folder.
var FaultOf = faultOf

// StreamHealth asks the server about one stream.
var StreamHealth = streamHealth
