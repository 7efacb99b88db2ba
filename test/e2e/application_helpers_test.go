package e2e

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// wantPromptReply requests a page of an application, and returns its body. The reply must come before
// a library would give up on a server that is down, which takes at least 30 s.
func wantPromptReply(t *testing.T, method, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	testkit.Must(t, err)
	response, err := (&http.Client{Timeout: 25 * time.Second}).Do(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode/100 != 2 {
		t.Fatalf("%s %s: %s %s (%v)", method, url, response.Status, body, err)
	}
	return string(body)
}

func awaitApplication(t *testing.T, url string) {
	t.Helper()
	testkit.Eventually(t, "the application serves its page", func() bool {
		response, err := http.Get(url)
		return err == nil && response.Body.Close() == nil
	})
}
