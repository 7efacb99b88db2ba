package console_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/console"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func request(method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	console.Serve(w, httptest.NewRequest(method, path, nil))
	return w
}

func TestPaths(t *testing.T) {
	for _, tc := range []struct {
		method, path string
		code         int
		contains     string
	}{
		{"GET", "/console/", 200, "<title>Statuswire console"},
		{"GET", "/console/conversations/c1/history?since=1h", 200, "<title>Statuswire console"},
		{"GET", "/console/../console.go", 200, "<title>Statuswire console"},
		{"GET", "/console/licenses.txt", 200, "uplot"},
		{"GET", "/console/assets/missing.js", 404, "not found"},
		{"POST", "/console/", 405, "GET or HEAD"},
	} {
		if w := request(tc.method, tc.path); w.Code != tc.code || !strings.Contains(w.Body.String(), tc.contains) {
			t.Errorf("%s %s: %d %.200q, want %d with %q", tc.method, tc.path, w.Code, w.Body, tc.code, tc.contains)
		}
	}
	for _, path := range []string{"/consoles", "/v1/admin/whoami"} {
		if console.Handles(path) {
			t.Errorf("the console handles %s", path)
		}
	}
}

func resolve(t *testing.T, from, link string) string {
	t.Helper()
	u, err := url.Parse(from)
	testkit.Must(t, err)
	u, err = u.Parse(link)
	testkit.Must(t, err)
	return u.Path
}

// linksOf returns the paths that a browser requests for a view that a proxy serves under prefix.
func linksOf(t *testing.T, prefix, view string) (paths []string) {
	t.Helper()
	for _, match := range regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(request("GET", view).Body.String(), -1) {
		paths = append(paths, resolve(t, prefix+view, match[1]))
	}
	return paths
}

func TestLinksAndRedirectsKeepProxyPrefix(t *testing.T) {
	for _, prefix := range []string{"", "/a/console"} {
		for _, path := range []string{"/", "/console", "/console" + strings.Repeat("/a", 9)} {
			w := request("GET", path)
			if got := resolve(t, prefix+path, w.Header().Get("Location")); w.Code != http.StatusFound || got != prefix+"/console/" {
				t.Errorf("%s: status %d to %s, want 302 to the console", prefix+path, w.Code, got)
			}
		}
		want := prefix + strings.Join(linksOf(t, "", "/console/"), " "+prefix)
		for _, view := range []string{"", "keys", "keys/", "conversations/c1/runs", "conversations/a%2Fb", "conversations//c1"} {
			if got := strings.Join(linksOf(t, prefix, "/console/"+view), " "); got != want {
				t.Errorf("view %q links to %s, want %s", view, got, want)
			}
		}
	}
}

func TestIndexAndAssetsHaveStrictCSP(t *testing.T) {
	paths := append(linksOf(t, "", "/console/"), "/console/")
	if len(paths) < 4 {
		t.Fatalf("found %v, want the index, an icon, a script and a style sheet", paths)
	}
	for _, path := range paths {
		w := request("GET", path)
		policy := w.Header().Get("Content-Security-Policy")
		if w.Code != http.StatusOK || !strings.HasPrefix(path, "/console/") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: status %d, policy %q", path, w.Code, policy)
		}
		for _, want := range []string{"default-src 'none'", "script-src 'self';", "style-src 'self';", "frame-ancestors 'none'"} {
			if !strings.Contains(policy, want) {
				t.Errorf("%s: the policy %q lacks %q", path, policy, want)
			}
		}
	}
}
