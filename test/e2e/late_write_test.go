//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestWritesAreAuthorizedAtCommitWithExternalDirectory(t *testing.T) {
	t.Parallel()
	var removed, down atomic.Bool
	var requests atomic.Int32
	slow := make(chan struct{})
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		question, _ := io.ReadAll(r.Body)
		if strings.Contains(string(question), "slow") {
			requests.Add(1)
			<-slow
		}
		if down.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		fmt.Fprintf(w, `{"allowed":%t,"ttl":"10m"}`, !removed.Load() || !strings.Contains(string(question), "bob"))
	}))
	defer backend.Close()
	release := sync.OnceFunc(func() { close(slow) })
	defer release()
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf(`directory { kind: http, url: %q, timeout: 10s, secret_file: %q }`, backend.URL, writeConfig(t, backendSecret))))
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	testkit.Must(t, err)

	t.Run("a key is revoked while its status waits for the directory", func(t *testing.T) {
		s.run(t, "key", "create", "agent", "--role", "service")
		nc, _ := connectNamed(t, s, "agent")
		testkit.Must(t, nc.Publish("status.slow.tool", []byte(toolStatus("late"))))
		testkit.Eventually(t, "the directory is asked", func() bool { return requests.Load() > 0 })
		s.run(t, "key", "revoke", "agent")
		release()
		testkit.Eventually(t, "the next status is stored", func() bool {
			m, err := connectAs(t, s, "service").Request("status.slow.tool", []byte(toolStatus("next")), testkit.WaitLimit)
			return err == nil && !strings.Contains(string(m.Data), "error")
		})
		httpPublisher{s, token, "slow"}.wantTexts(t, "next")
	})

	t.Run("a cached answer does not let a removed user cancel", func(t *testing.T) {
		worker, bob := httpPublisher{s, token, "c1"}, httpPublisher{s, signedToken(t, s, jwt.MapClaims{"sub": "bob"}), "c1"}
		for _, run := range []string{"first", "second"} {
			worker.mustRun(t, "PUT", run, `{"timeout":"1h"}`)
		}
		bob.mustRun(t, "POST", "first/cancel", "")
		removed.Store(true)
		for _, want := range []int{http.StatusServiceUnavailable, http.StatusNotFound} {
			down.Store(want == http.StatusServiceUnavailable)
			if code, reply := bob.runCall(t.Context(), "POST", "second/cancel", ""); code != want {
				t.Errorf("got %d %s, want %d", code, reply, want)
			}
		}
		down.Store(true) // workers do not depend on the directory
		if worker.mustRun(t, "POST", "second/end", `{"state":"completed"}`).CancelRequested {
			t.Error("the run was cancelled")
		}
	})
}
