package engine

import (
	"net/http"

	"github.com/nats-io/nats-server/v2/server"
)

// healthAttempts is how often a server is asked that has not come to look at the stream.
const healthAttempts = 3

// streamHealth is what the server says of the stream, and of its consumers; with details it
// says all that is wrong and of what, else the first.
func streamHealth(srv *server.Server, account, stream string, details bool) (health *server.HealthStatus) {
	for range healthAttempts {
		if health = srv.Healthz(&server.HealthzOptions{Account: account, Stream: stream, Details: details}); !healthSkipped(health) {
			break
		}
	}
	return health
}

// healthSkipped is true when the server says that it takes no connections, without a look
// at any stream. It gives itself a millisecond to find that out: one that has to wait for
// a processor meanwhile says it as well (nats-server 2.15.2, readyForConnections).
func healthSkipped(h *server.HealthStatus) bool {
	return h.StatusCode == http.StatusInternalServerError
}
