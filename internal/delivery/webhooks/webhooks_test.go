package webhooks_test

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/statuswire/statuswire/internal/delivery/webhooks"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func (r request) signedWith(secret string) bool {
	library, err := standardwebhooks.NewWebhookRaw([]byte(secret))
	return err == nil && library.Verify(r.body, r.header) == nil
}

func (r request) id() string { return r.header.Get("Webhook-Id") }

func TestEventIsSignedAndKeepsItsID(t *testing.T) {
	t.Parallel()
	elsewhere := startApplication(t, accept)
	codes := []int{500, 400, 410, 302, 307, 204}
	app := startApplication(t, func(w http.ResponseWriter, _ *http.Request, _ string, earlier int) {
		w.Header().Set("Location", elsewhere.URL)
		w.WriteHeader(codes[earlier])
	})
	s := start(t, startEngine(t), webhooks.Options{}, app.receiver())
	s.enqueue("r", "r") // a new owner repeats the last event
	s.await("the backlog is empty", func(st webhooks.Stats) bool { return st.Delivered == 1 && st.Backlog == 0 })

	const want = `{"type":"run.started","timestamp":"2026-01-19T12:00:00Z","data":{"conversation":"c","run":"r","attempt":1,"rev":1,"state":"running"}}`
	all := app.all()
	for _, r := range all {
		if string(r.body) != want || !r.signedWith(secret) || r.id() != all[0].id() || r.header.Get("Content-Type") != "application/json" {
			t.Errorf("got %v %s", r.header, r.body)
		}
	}
	if len(all) != len(codes) || s.Stats()[0].Failed != 5 || len(elsewhere.all()) != 0 {
		t.Errorf("%d requests, %d followed a redirect: %+v", len(all), len(elsewhere.all()), s.Stats())
	}
	if s.log.Count("HTTP status") != 1 || s.log.Count("hidden") != 0 {
		t.Errorf("want one warning without the URL:\n%s", s.log)
	}
}

func TestReceiversGetOnlyTheirEventsAndDoNotDelayEachOther(t *testing.T) {
	t.Parallel()
	hung, all, answers := startApplication(t, hang), startApplication(t, accept), startApplication(t, accept)
	onlyAnswers := answers.receiver()
	onlyAnswers.Events = []string{"run.answered"}
	s := start(t, startEngine(t), webhooks.Options{Timeout: time.Hour}, hung.receiver(), all.receiver(), onlyAnswers)
	const n = 3 * webhooks.MaxRequests
	for i := range n {
		s.enqueue(fmt.Sprint(i))
	}
	testkit.Must(t, s.Enqueue(t.Context(), event("run.answered", "last")))
	answers.await(t, "last", 1)
	s.await("only the hung receiver has a backlog", func(st webhooks.Stats) bool {
		return st.Backlog == n+1 && st.OldestAge > 0 && s.Stats()[1].Delivered == n+1 && len(hung.all()) >= webhooks.MaxRequests
	})
	if len(answers.all()) != 1 || len(hung.all()) != webhooks.MaxRequests {
		t.Errorf("%d answers, %d requests to the hung receiver", len(answers.all()), len(hung.all()))
	}
}

func TestRejectedEventsDoNotBlockOthers(t *testing.T) {
	t.Parallel()
	app := startApplication(t, func(w http.ResponseWriter, _ *http.Request, run string, _ int) {
		if run != "good" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s := start(t, startEngine(t), webhooks.Options{FirstRetry: time.Hour, MaxRetry: time.Hour}, app.receiver())
	for i := range 1100 { // by default, a consumer stops at 1,000 unacknowledged messages
		s.enqueue(fmt.Sprint(i))
	}
	s.enqueue("good")
	app.await(t, "good", 1)
}

// startWithHungRetries returns once all slots for retries hang, and more retries are due. The first
// tries of runs named "held…" hang too, until release is called, and then everything succeeds.
func startWithHungRetries(t *testing.T, events int) (s service, app *application, release func()) {
	released := make(chan struct{})
	app = startApplication(t, func(w http.ResponseWriter, r *http.Request, run string, earlier int) {
		switch {
		case run == "good":
		case earlier == 0 && !strings.HasPrefix(run, "held"):
			w.WriteHeader(http.StatusInternalServerError)
		default:
			select {
			case <-r.Context().Done():
			case <-released:
			}
		}
	})
	s = start(t, startEngine(t), webhooks.Options{Timeout: time.Hour}, app.receiver())
	for i := range events {
		s.enqueue(fmt.Sprint(i))
	}
	s.await("every first try has failed", func(st webhooks.Stats) bool {
		return st.Failed == uint64(events) && len(app.all()) >= events+webhooks.MaxRetries
	})
	return s, app, func() { close(released) }
}

func TestRetriesDoNotDelayFirstTries(t *testing.T) {
	t.Parallel()
	const events = 40
	s, app, release := startWithHungRetries(t, events)
	s.enqueue("good")
	app.await(t, "good", 1)
	const last = webhooks.MaxRequests - 1
	for i := range last { // the second half displaces the retries
		s.enqueue(fmt.Sprint("held", i))
	}
	for i := range last {
		app.await(t, fmt.Sprint("held", i), 1)
	}
	// Each pull now brings one event, and the retries become due faster than they can be pulled.
	s.writes.enabled.Store(true)
	testkit.Eventually(t, "the retries pile up", func() bool { return s.writes.delayed.Load() >= 10 })
	s.enqueue(fmt.Sprint("held", last))
	app.await(t, fmt.Sprint("held", last), 1)
	s.writes.enabled.Store(false)
	release()
	s.await("the postponed and the aborted retries are delivered", func(st webhooks.Stats) bool {
		return st.Delivered >= events+1+webhooks.MaxRequests && st.Backlog == 0
	})
	if st := s.Stats()[0]; st.Failed != events {
		t.Errorf("an aborted retry counts as failed: %+v", st)
	}
}

func TestFirstTriesWithoutReplyAreNotRetriedBeforeLaterEvents(t *testing.T) {
	t.Parallel()
	const events = 40
	// The receiver ends the requests, because a short timeout could end one before it has arrived.
	app := startApplication(t, func(w http.ResponseWriter, r *http.Request, run string, earlier int) {
		switch {
		case run == "good":
		case earlier == 0:
			time.Sleep(200 * time.Millisecond) // the earlier failures are due before this slot is free
			disconnect(w, r, run, earlier)
		default:
			hang(w, r, run, earlier)
		}
	})
	s := open(t, startEngine(t), webhooks.Options{Timeout: time.Hour}, app.receiver())
	for i := range events {
		s.enqueue(fmt.Sprint(i))
	}
	s.enqueue("good")
	testkit.Must(t, s.Start(t.Context()))
	app.await(t, "good", 1)
	// Retries may take the slots that are left when the last first tries begin.
	if before := slices.IndexFunc(app.all(), func(r request) bool { return r.run == "good" }); before > events+webhooks.MaxRetries {
		t.Errorf("%d requests came first", before)
	}
}

func TestUnavailableReceiverIsNotFlooded(t *testing.T) {
	t.Parallel()
	app := startApplication(t, func(w http.ResponseWriter, _ *http.Request, _ string, _ int) {
		w.WriteHeader(http.StatusTooManyRequests)
	})
	s := open(t, startEngine(t), webhooks.Options{FirstRetry: time.Hour, MaxRetry: time.Hour}, app.receiver())
	for i := range 100 {
		s.enqueue(fmt.Sprint(i))
	}
	testkit.Must(t, s.Start(t.Context()))
	s.await("the requests pause", func(st webhooks.Stats) bool { return st.Failed >= 2*webhooks.MaxRequests && st.OldestAge > time.Second })
	if n := len(app.all()); n != 2*webhooks.MaxRequests {
		t.Errorf("%d requests", n)
	}
}

func TestRetryAfterAndSlowReplies(t *testing.T) {
	t.Parallel()
	e, hung := startEngine(t), startApplication(t, hang)
	limited := startApplication(t, func(w http.ResponseWriter, _ *http.Request, _ string, earlier int) {
		if earlier == 0 {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	start(t, e, webhooks.Options{Timeout: time.Second}, hung.receiver()).enqueue("r")
	start(t, e, webhooks.Options{Timeout: time.Hour}, limited.receiver()).enqueue("r") // its reply must not time out
	hung.await(t, "r", 2)
	if got := limited.await(t, "r", 2); got[1].at.Sub(got[0].at) < time.Second {
		t.Errorf("retried after %v", got[1].at.Sub(got[0].at))
	}
}

func TestEventIsDroppedWhenItFailsTooLong(t *testing.T) {
	t.Parallel()
	app := startApplication(t, disconnect) // another test could get the port of a closed server
	s := start(t, startEngine(t), webhooks.Options{RetryFor: 200 * time.Millisecond}, app.receiver())
	s.enqueue("r")
	s.await("it is dropped", func(st webhooks.Stats) bool {
		return st.Expired == 1 && st.Backlog == 0 && s.log.Count("was dropped") == 1
	})
	if s.log.Count("hidden") != 0 {
		t.Errorf("the log has the URL:\n%s", s.log)
	}
}

func TestBacklogSurvivesRestartAndFollowsItsName(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Webhooks = true
	e, old, app := enginetest.Start(t, opts), startApplication(t, hang), startApplication(t, accept)
	s := start(t, e, webhooks.Options{Timeout: time.Hour}, old.receiver())
	s.enqueue("r")
	first := old.await(t, "r", 1)[0]
	aborted, abort := context.WithCancel(t.Context())
	abort()
	testkit.Must(t, s.Stop(aborted))
	s.enqueue("during shutdown")
	enginetest.Stop(t, e)

	opts.Webhooks = false // removing all receivers must not delete their events
	enginetest.Stop(t, enginetest.Start(t, opts))

	opts.Webhooks = true
	e = enginetest.Start(t, opts)
	unnamed := start(t, e, webhooks.Options{}, app.receiver())
	testkit.Eventually(t, "the backlog is reported", func() bool { return unnamed.log.Count("name="+old.receiver().ID()+" events=2") == 1 })
	named := app.receiver()
	named.Name = old.receiver().ID()
	start(t, e, webhooks.Options{}, named)
	app.await(t, "during shutdown", 1)
	if got := app.await(t, "r", 1)[0]; got.id() != first.id() {
		t.Errorf("the id changed from %s to %s", first.id(), got.id())
	}
}

func TestDeliveryContinuesInRecreatedStream(t *testing.T) {
	t.Parallel()
	e, app := startEngine(t), startApplication(t, accept)
	s := start(t, e, webhooks.Options{}, app.receiver())
	s.enqueue("before")
	s.await("it is delivered", func(st webhooks.Stats) bool { return st.Delivered == 1 })
	dir := filepath.Join(e.StoreDir(), "jetstream", "STATE", "streams", engine.StreamWebhooks)
	testkit.Must(t, os.Rename(dir, filepath.Join(t.TempDir(), "lost")))
	if recreated, err := e.Restart(t.Context()); err != nil || !slices.Equal(recreated, []string{engine.StreamWebhooks}) {
		t.Fatal(recreated, err)
	}
	s.enqueue("after")
	app.await(t, "after", 1)
}

func TestEnqueueFailsWithoutStream(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	if slices.Contains(e.Streams(), engine.StreamWebhooks) {
		t.Error("a server without webhooks has their stream")
	}
	s := open(t, e, webhooks.Options{}, startApplication(t, accept).receiver())
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := s.Enqueue(ctx, event("run.started", "r")); err == nil {
		t.Errorf("got no error, want %v", jetstream.ErrNoStreamResponse)
	}
}

func TestSecretAndCAFilesAreReloaded(t *testing.T) {
	t.Parallel()
	const next = "the next secret, also long enough"
	var accepting atomic.Bool
	app := newApplication(t, func(w http.ResponseWriter, _ *http.Request, _ string, _ int) {
		if !accepting.Load() {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	app.Config.ErrorLog = log.New(io.Discard, "", 0)
	app.StartTLS()
	e, dir := startEngine(t), t.TempDir()
	r := webhooks.Receiver{URL: app.URL, SecretFile: filepath.Join(dir, "secret")}
	testkit.Must(t, os.WriteFile(r.SecretFile, []byte(secret), 0o600))

	s := start(t, e, webhooks.Options{}, r)
	s.enqueue("r")
	s.await("the certificate is rejected", func(webhooks.Stats) bool { return s.log.Count("certificate") > 0 })
	testkit.Must(t, s.Stop(t.Context()))

	r.CAFile = filepath.Join(dir, "ca.pem")
	testkit.Must(t, os.WriteFile(r.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: app.Certificate().Raw}), 0o600))
	s = start(t, e, webhooks.Options{}, r)
	if first := app.await(t, "r", 1)[0]; !first.signedWith(secret) || first.signedWith(next) {
		t.Errorf("got %v", first.header)
	}
	testkit.Must(t, os.WriteFile(r.SecretFile, []byte("tiny-secret"), 0o600))
	s.await("the file is rejected", func(webhooks.Stats) bool { return s.log.Count("is invalid") == 1 })
	testkit.Must(t, os.WriteFile(r.SecretFile, []byte(next+"\n"+secret+"\n"), 0o600))
	testkit.Eventually(t, "a retry has both signatures", func() bool {
		return slices.ContainsFunc(app.all(), func(r request) bool { return r.signedWith(secret) && r.signedWith(next) })
	})
	accepting.Store(true)
	s.await("it is delivered", func(st webhooks.Stats) bool { return st.Delivered == 1 })
	if text := s.log.String(); strings.Contains(text, "tiny") || strings.Contains(text, next) {
		t.Errorf("the log has a secret:\n%s", text)
	}
}

func TestRetryDelay(t *testing.T) {
	t.Parallel()
	for failures, want := range map[uint64]time.Duration{1: time.Second, 2: 2 * time.Second, 10: 512 * time.Second, 11: 10 * time.Minute, 1 << 63: 10 * time.Minute} {
		if got := webhooks.RetryDelay(webhooks.DefaultOptions(), failures, time.Hour); got > want || got < want*4/5 {
			t.Errorf("after %d failures: %v, want about %v", failures, got, want)
		}
	}
	if got := webhooks.RetryDelay(webhooks.DefaultOptions(), 50, 3*time.Second); got > 4*time.Second || got < 3*time.Second {
		t.Errorf("an event that was often postponed in 3 s waits %v", got)
	}
}

func FuzzParseRetryAfter(f *testing.F) {
	now := time.Date(2026, 1, 19, 12, 0, 0, 0, time.UTC)
	known := map[string]time.Duration{
		"": 0, "7": 7 * time.Second, "-1": 0, "soon": 0, "99999999999999999999999": time.Hour,
		"Mon, 19 Jan 2026 12:01:00 GMT": time.Minute, "Mon, 19 Jan 2026 11:00:00 GMT": 0, "Fri, 31 Dec 9999 00:00:00 GMT": time.Hour,
	}
	for value := range known {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got := webhooks.ParseRetryAfter(value, now)
		if want, ok := known[value]; got < 0 || got > time.Hour || ok && got != want {
			t.Errorf("%q: %v", value, got)
		}
	})
}
