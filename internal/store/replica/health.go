// Package replica says how this server's own copy of a stream stands: whether it is healthy,
// and when it has what the others of a cluster have; where it leads, it helps a copy that has
// diverged. internal/store/engine asks.
package replica

import (
	"net/http"

	"github.com/nats-io/nats-server/v2/server"
)

// looks is how often a server is asked that has not come to look at the stream.
const looks = 3

// Health is what the server says of the stream, and of its consumers; with details it
// says all that is wrong and of what, else the first.
func Health(srv *server.Server, account, stream string, details bool) (health *server.HealthStatus) {
	for range looks {
		if health = srv.Healthz(&server.HealthzOptions{Account: account, Stream: stream, Details: details}); !NeverLooked(health) {
			break
		}
	}
	return health
}

// NeverLooked is true when the server says that it takes no connections, without a look
// at any stream. It gives itself a millisecond to find that out: one that has to wait for
// a processor meanwhile says it as well (nats-server 2.15.2, readyForConnections).
func NeverLooked(h *server.HealthStatus) bool { return h.StatusCode == http.StatusInternalServerError }
