package clientconn_test

import (
	"net/http/httptest"

	"github.com/statuswire/statuswire/internal/observability/metrics"
)

// scrape returns the metrics in Prometheus text format.
func scrape(m *metrics.Metrics) string {
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}
