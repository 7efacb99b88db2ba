package clientconn_test

import (
	"net/http/httptest"

	"github.com/statuswire/statuswire/internal/observability/metrics"
)

// exposed is what Prometheus reads.
func scrape(m *metrics.Metrics) string {
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}
