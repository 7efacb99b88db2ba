//go:build integration

package broadcaster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestOutagesOverHTTP(t *testing.T) {
	t.Parallel()
	s := startServer(app.Options{})
	t.Cleanup(s.stop)
	token := s.newToken("worker")
	connectThrough := func(t *testing.T, timeout time.Duration, intercept func(http.ResponseWriter, *http.Request) bool) *broadcaster.Publisher {
		proxy := newProxy(t, s, intercept)
		proxy.Start()
		return get(broadcaster.ConnectWith(proxy.URL+"/live", token, broadcaster.PublisherOptions{Timeout: timeout}))
	}

	t.Run("a proxy's 404 is retried once the server was reached", func(t *testing.T) {
		var requests atomic.Int32
		p := connectThrough(t, 0, func(w http.ResponseWriter, r *http.Request) bool {
			down := requests.Add(1)%2 == 1
			if down {
				http.NotFound(w, r)
			}
			return down
		})
		if _, err := p.Publish(t.Context(), "c1", hello); err == nil || !strings.Contains(err.Error(), "check the URL") {
			t.Errorf("at first: %v", err)
		}
		for range 2 {
			testkit.Must(t, errorOnly(p.Publish(t.Context(), "c1", hello)))
		}
	})

	t.Run("a batch gives up after one timeout", func(t *testing.T) {
		p := connectThrough(t, 200*time.Millisecond, func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusBadGateway)
			return true
		})
		batch := make([]broadcaster.Outgoing, 1000)
		for i := range batch {
			batch[i] = broadcaster.Outgoing{Conversation: "c1", Message: hello}
		}
		ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
		defer cancel()
		results, _ := p.PublishBatch(ctx, batch)
		testkit.Must(t, ctx.Err())
		for i, r := range results {
			if !errors.Is(r.Err, context.DeadlineExceeded) {
				t.Fatalf("status %d: %v", i, r.Err)
			}
		}
	})

	t.Run("no heartbeat takes the run after its release", func(t *testing.T) {
		beating, arriving := make(chan struct{}), make(chan error, 1)
		var first sync.Once
		p := connectThrough(t, 0, func(_ http.ResponseWriter, r *http.Request) bool {
			if strings.HasSuffix(r.URL.Path, "/heartbeat") {
				first.Do(func() {
					r.Body = io.NopCloser(bytes.NewReader(get(io.ReadAll(r.Body)))) // only then is a disconnect noticed
					close(beating)
					time.Sleep(200 * time.Millisecond) // the network's delay
					arriving <- r.Context().Err()
				})
			}
			return false
		})
		run := get(p.StartRun(t.Context(), "c1", "released", broadcaster.RunOptions{Attempt: 1, Timeout: 12 * time.Second, QueueTimeout: time.Hour}))
		<-beating
		testkit.Must(t, run.Detach(t.Context()))
		if err := <-arriving; err != nil || !get(p.GetRun(t.Context(), "c1", "released")).Queued {
			t.Errorf("the release has not waited for the heartbeat: %v", err)
		}
	})

	// Over NATS, a run cannot complete until a delta with a temporary error is sent again.
	t.Run("a log repeats the delta that an outage has rejected", func(t *testing.T) {
		var down atomic.Bool
		p := connectThrough(t, 4*time.Second, func(w http.ResponseWriter, r *http.Request) bool {
			refused := down.Load() && strings.HasSuffix(r.URL.Path, "/statuses")
			if refused {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			return refused
		})
		run := get(p.StartRun(t.Context(), "c1", "outage", broadcaster.RunOptions{Attempt: 1}))
		down.Store(true)
		plainLog(run).Info("rejected")
		for range 3 { // each waits for half of the timeout
			testkit.Must(t, run.Flush(t.Context()))
		}
		down.Store(false)
		testkit.Must(t, run.End(t.Context(), nil, nil))
		if got := get(p.GetRun(t.Context(), "c1", "outage")).Parts["log"]; strings.Count(got, "msg=rejected\n") != 1 {
			t.Errorf("the log is %q", got)
		}
	})

	t.Run("a log shows its gap, and the run completes", func(t *testing.T) {
		p := connectThrough(t, 0, func(w http.ResponseWriter, r *http.Request) bool {
			body := string(get(io.ReadAll(r.Body)))
			r.Body = io.NopCloser(strings.NewReader(body))
			refused := strings.Contains(body, "lost")
			if refused {
				w.WriteHeader(http.StatusForbidden)
			}
			return refused
		})
		run := get(p.StartRun(t.Context(), "c1", "gap", broadcaster.RunOptions{}))
		for _, text := range []string{"before", "lost", "after", "lost"} {
			plainLog(run).Info(text)
			testkit.Must(t, run.Flush(t.Context()))
		}
		testkit.Must(t, run.End(t.Context(), nil, nil))
		const gap = "[… output may be missing here]\n"
		if got := get(p.GetRun(t.Context(), "c1", "gap")); got.State != status.RunCompleted || got.Parts["log"] != "msg=before\n"+gap+"msg=after\n"+gap {
			t.Errorf("the run is %s with %q", got.State, got.Parts["log"])
		}
	})
}
