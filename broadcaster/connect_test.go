package broadcaster_test

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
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

var hello = status.Message{Category: "info", Text: "hello"}

// newProxy returns an unstarted proxy that serves s under /live. intercept reports whether it has replied.
func newProxy(t *testing.T, s *liveServer, intercept func(http.ResponseWriter, *http.Request) bool) *httptest.Server {
	forward := httputil.NewSingleHostReverseProxy(get(url.Parse(s.app.Endpoints().HTTP)))
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			http.StripPrefix("/live", forward).ServeHTTP(w, r)
		}
	}))
	proxy.Config.ErrorLog = forward.ErrorLog
	t.Cleanup(proxy.Close)
	return proxy
}

func TestConnectReadsTheEnvironment(t *testing.T) {
	s := startServer(app.Options{})
	t.Cleanup(s.stop)
	proxy := newProxy(t, s, func(http.ResponseWriter, *http.Request) bool { return false })
	proxy.StartTLS()
	publish := func(url, token string, opts broadcaster.PublisherOptions) error {
		return errorOnly(get(broadcaster.ConnectWith(url, token, opts)).Publish(t.Context(), "c1", hello))
	}
	t.Setenv("STATUSWIRE_URL", proxy.URL+"/live/")
	t.Setenv("STATUSWIRE_TOKEN", s.newToken("worker")+"\r\n")
	t.Setenv("STATUSWIRE_CA_FILE", "")
	if err := publish("", "", broadcaster.PublisherOptions{}); err == nil || errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "STATUSWIRE_CA_FILE") {
		t.Errorf("with an unknown issuer: %v", err)
	}
	testkit.Must(t, publish("", "", broadcaster.PublisherOptions{HTTPClient: proxy.Client()}))

	file := filepath.Join(t.TempDir(), "ca.pem")
	testkit.Must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}), 0o600))
	t.Setenv("STATUSWIRE_CA_FILE", file)
	testkit.Must(t, publish("", "", broadcaster.PublisherOptions{}))
	if err := publish("", "an-argument-wins", broadcaster.PublisherOptions{}); !errors.Is(err, status.ErrUnauthorized) {
		t.Errorf("with a wrong token: %v", err)
	}
}

func TestConnectRejectsBadArguments(t *testing.T) {
	t.Setenv("STATUSWIRE_URL", "")
	t.Setenv("STATUSWIRE_TOKEN", "")
	for _, tt := range []struct{ url, token, want string }{
		{"", "s3cret", "STATUSWIRE_URL"},
		{"s3cret", "http://127.0.0.1", "STATUSWIRE_URL"},
		{"nats://127.0.0.1", "s3cret", "http://"},
		{"http://ann:s3cret@127.0.0.1", "s3cret", "credentials"},
		{"http://127.0.0.1", "", "STATUSWIRE_TOKEN"},
		{"http://127.0.0.1", "Bearer s3cret", "STATUSWIRE_TOKEN"},
	} {
		if _, err := broadcaster.Connect(tt.url, tt.token); err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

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
