//go:build compat

package compat

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// hookReceiver records the webhook requests that it gets.
type hookReceiver struct {
	mu     sync.Mutex // guards all fields
	code   int
	bodies map[string]string // by webhook-id
}

func (h *hookReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.bodies[req.Header.Get("webhook-id")] = string(body)
	}
	w.WriteHeader(h.code)
}

// reset forgets the requests, and sets the status of later replies.
func (h *hookReceiver) reset(code int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.code, h.bodies = code, map[string]string{}
}

func (h *hookReceiver) await(t *testing.T, events int) (bodies map[string]string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint(events, " webhook events"), func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		bodies = maps.Clone(h.bodies)
		return len(bodies) >= events
	})
	return bodies
}

// This is separate from the other data, because retries slow down while that is being stored. The
// receiver has no name, so the name that is derived from its URL must not change either.
func TestReleasedWebhookBacklogIsDelivered(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.4", checkWebhookBacklog)
}

func checkWebhookBacklog(t *testing.T, before, after string) {
	receiver := &hookReceiver{}
	receiver.reset(http.StatusInternalServerError)
	application := httptest.NewServer(receiver)
	t.Cleanup(application.Close)
	settings := tempFile(t, "statuswire.conf", freeListeners(before)+fmt.Sprintf(`webhooks: [{ url: %q, secret: "a secret of at least thirty-two bytes" }]`, application.URL))

	n := newNode(t).start(t, before, "--config", settings)
	n.cli(t, "conversation", "create", "jobs", "--owner", "alice")
	w, alice := worker{t, n, n.builtInToken(t, "service")}, n.token(t, "alice")
	w.do("PUT", "r", `{"timeout":"1h"}`)
	w.do("PUT", "r/questions/q", `{"text":"Deploy?"}`)
	n.call(t, 200, alice, "POST "+runsPath+"r/questions/q/answer", `{"value":"yes"}`)
	w.do("POST", "r/end", `{"state":"completed"}`)
	failed := receiver.await(t, 4)
	n.stop(t)

	receiver.reset(http.StatusNoContent)
	n.start(t, after, "--config", settings)
	if delivered := receiver.await(t, len(failed)); !maps.Equal(delivered, failed) {
		t.Errorf("delivered %q, want %q", delivered, failed)
	}
}
