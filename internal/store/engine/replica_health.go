package engine

import (
	"net/http"

	"github.com/nats-io/nats-server/v2/server"
)

// healthAttempts limits the attempts when the health check skips the stream.
const healthAttempts = 3

// streamHealth returns the server's health report for a stream and its consumers. With details
// it lists every problem, and otherwise only the first.
func streamHealth(srv *server.Server, account, stream string, details bool) (health *server.HealthStatus) {
	for range healthAttempts {
		if health = srv.Healthz(&server.HealthzOptions{Account: account, Stream: stream, Details: details}); !healthSkipped(health) {
			break
		}
	}
	return health
}

// healthSkipped reports whether the server declared itself not ready for connections without
// checking any stream. That check has a 1 ms timeout, so it also fails when the CPU is busy
// (nats-server 2.15.2, readyForConnections).
func healthSkipped(h *server.HealthStatus) bool {
	return h.StatusCode == http.StatusInternalServerError
}
