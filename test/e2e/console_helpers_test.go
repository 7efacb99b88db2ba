package e2e

import (
	"net/http"
	"testing"
)

func wantNoConsole(t *testing.T, s *statuswire) {
	t.Helper()
	for _, path := range []string{"/console", "/console/", "/console/keys", "/console/favicon.svg"} {
		res, err := s.client().Get(s.HTTP + path)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != http.StatusNotFound {
			t.Errorf("the public listener answers %s with %d, want 404", path, res.StatusCode)
		}
	}
}
