package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// wantRunReply sends a request such as "GET runs/r" for the conversation c1, and retries while
// the server is unavailable. An empty token stands for the service's.
func (s *statuswire) wantRunReply(t *testing.T, token, request, body, part string) {
	t.Helper()
	if token == "" {
		var err error
		if token, err = keys.ReadToken(keys.Dir(s.DataDir), "service"); err != nil {
			t.Fatal(err)
		}
	}
	method, path, _ := strings.Cut(request, " ")
	testkit.Eventually(t, request, func() bool {
		req, err := http.NewRequestWithContext(t.Context(), method, s.HTTP+"/v1/conversations/c1/"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := s.client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		reply, err := io.ReadAll(res.Body)
		if res.StatusCode == http.StatusServiceUnavailable {
			return false
		}
		if err != nil || res.StatusCode != http.StatusOK || !strings.Contains(string(reply), part) {
			t.Fatalf("%s: got %s %.400s (%v), want %s", request, res.Status, reply, err, part)
		}
		return true
	})
}

// appendToRun starts the run r unless it exists, appends a word, and checks the whole text.
func (s *statuswire) appendToRun(t *testing.T, userToken, word, whole string) {
	t.Helper()
	s.wantRunReply(t, "", "PUT runs/r", `{"timeout":"1h"}`, `"state":"running"`)
	s.wantRunReply(t, "", "POST statuses", `{"category":"info","run":"r","append":"a","id":"`+word+`","text":"`+word+`"}`, `"seq"`)
	s.wantRunReply(t, userToken, "GET runs/r", "", `"parts":{"a":"`+whole+`"}`)
}
