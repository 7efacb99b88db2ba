//go:build browser

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestEventSourceInChromium runs page/sse, which tests the native EventSource with a cookie,
// from the server's origin, an allowed origin and a foreign origin.
func TestEventSourceInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, "<!doctype html><title>an application</title>")
	})
	allowed, foreign := httptest.NewServer(page), httptest.NewServer(page)
	defer allowed.Close()
	defer foreign.Close()
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf(`
cookie: "app"
allowed_origins: [%q]
limits { subscription_changes: 10000, connections_per_user: 100 }`, allowed.URL)))
	env := append(nodeEnv(t, s), "STATUSWIRE_ALLOWED="+allowed.URL, "STATUSWIRE_FOREIGN="+foreign.URL)
	runNodeTests(t, "page", env, "configured/sse.mjs")
}
