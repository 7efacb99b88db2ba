//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// directoryRoute needs a server with an external directory, and a signature instead of a token.
const directoryRoute = "POST /v1/directory/changed"

func TestOpenAPI(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--demo", "--config", writeConfig(t, "metrics: http\nlimits { failed_logins: 1000 }\nphoenix { enabled: true }\n"))
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "conversation", "create", "quiet", "--owner", "alice")
	c := loadContract(t, s)
	callers := routeCallers(t, s, c)

	t.Run("both listeners serve the document", func(t *testing.T) {
		if s.Admin == s.HTTP || !bytes.Equal(fetchOpenAPI(t, s, s.HTTP), fetchOpenAPI(t, s, s.Admin)) {
			t.Errorf("%s and %s are one listener, or serve different documents", s.HTTP, s.Admin)
		}
	})
	t.Run("the document has every route", func(t *testing.T) { testDocumentHasEveryRoute(t, c) })
	t.Run("every route has a row with its roles", func(t *testing.T) { testEveryRouteHasRow(t, c) })
	t.Run("directory notifications", func(t *testing.T) { testDirectoryRoute(t, c) })
	t.Run("errors are JSON on every route", func(t *testing.T) {
		testErrorsAreJSON(t, s, c, callers, func(route string) bool { return route != directoryRoute })
	})
	t.Run("every caller on every route", func(t *testing.T) {
		var backup []byte
		for _, row := range routeRows {
			for _, caller := range callers {
				body := []byte(strings.ReplaceAll(row.body, "WHO", caller.name))
				if row.body == lastBackup {
					body = backup
				}
				req := row.request(t, s, caller, body)
				if !row.invalid {
					c.validateRequest(t, row.route, req, body)
				}
				got, reply := c.exchange(t, s, row.route, req)
				if want := row.status(caller); got != want {
					t.Errorf("%s %s as %s: status %d, want %d: %.300s", req.Method, req.URL.RequestURI(), caller.name, got, want, reply)
				}
				if row.route == "GET /v1/admin/backup" {
					backup = reply
				}
			}
		}
	})
}

func testEveryRouteHasRow(t *testing.T, c contract) {
	for route, r := range c.routes {
		i := slices.IndexFunc(routeRows, func(row routeRow) bool { return row.route == route })
		if i < 0 {
			if route != directoryRoute {
				t.Errorf("routeRows lacks %s", route)
			}
			continue
		}
		var documented, tested []string
		roles, _ := r.Operation.Extensions["x-roles"].([]any)
		for _, role := range roles {
			documented = append(documented, role.(string))
		}
		if allowed := routeRows[i].allowed; allowed != forAnybody {
			tested = slices.DeleteFunc(strings.Fields(strings.ReplaceAll(allowed, forBackEnd, "service")), func(name string) bool { return name == forUser })
		}
		slices.Sort(documented)
		slices.Sort(tested)
		if !slices.Equal(documented, slices.Compact(tested)) {
			t.Errorf("%s: x-roles is %v, but the row allows %v", route, documented, tested)
		}
	}
}

func testDirectoryRoute(t *testing.T, c contract) {
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"allowed":false}`) }))
	t.Cleanup(application.Close)
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf("directory { kind: http, url: %q, secret_file: %q }", application.URL, writeConfig(t, backendSecret))))
	secrets, err := webhook.ParseSecrets([]byte(backendSecret))
	if err != nil {
		t.Fatal(err)
	}
	row, change := routeRow{route: directoryRoute}, []byte(`{"conversation":"c1"}`)
	for _, caller := range routeCallers(t, s, c) {
		if got, reply := c.exchange(t, s, row.route, row.request(t, s, caller, change)); got != http.StatusUnauthorized {
			t.Errorf("unsigned, as %s: status %d, want 401: %s", caller.name, got, reply)
		}
	}
	testErrorsAreJSON(t, s, c, nil, func(route string) bool { return route == directoryRoute })
	req := row.request(t, s, routeCaller{}, change)
	secrets.Sign(req.Header, "change-1", time.Now(), change)
	c.validateRequest(t, row.route, req, change)
	if got, reply := c.exchange(t, s, row.route, req); got != http.StatusNoContent {
		t.Errorf("signed: status %d, want 204: %s", got, reply)
	}
}
