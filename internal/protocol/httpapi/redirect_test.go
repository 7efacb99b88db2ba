package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

func TestRedirectsKeepProxyPrefix(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.Handle("/v1/", http.NotFoundHandler())
	for path, want := range map[string]string{
		"/": "", "/v1/": "", "/v1/a%2F%2Fb": "",
		"/v1":               "/v1/",
		"//":                "/",
		"//v1/latest?a=%2F": "/v1/latest?a=%2F",
		"/v1//a%2Fb/":       "/v1/a%2Fb/",
		"/v1/./a/../b":      "/v1/b",
		"/v1/a/..":          "/v1/",
		"/./https:other":    "/https:other",
		`//\other`:          "/%5Cother",
	} {
		w := httptest.NewRecorder()
		httpapi.RelativeRedirects(mux, "/v1/").ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, nil))
		location := w.Header().Get("Location")
		if want == "" && location == "" {
			continue
		}
		for _, base := range []string{"https://example.com", "https://example.com/a/status"} {
			from, _ := url.Parse(base + path)
			if got, err := from.Parse(location); err != nil || got.String() != base+want || w.Code != http.StatusTemporaryRedirect {
				t.Errorf("%s: status %d to %v (%v), want 307 to %s", from, w.Code, got, err, base+want)
			}
		}
	}
}
