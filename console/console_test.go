package console_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/console"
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
		{"GET", "/console", 302, `"/console/"`},
		{"GET", "/", 302, `"/console/"`},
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

func TestIndexAndAssetsHaveStrictCSP(t *testing.T) {
	paths := []string{"/console/"}
	for _, match := range regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(request("GET", "/console/").Body.String(), -1) {
		paths = append(paths, match[1])
	}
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
