package authcallout_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// blockingDirectory is a directory whose Admits blocks until open is closed.
type blockingDirectory struct {
	fakeDirectory
	entered chan struct{} // receives one value per blocked call
	open    chan struct{}
}

func newBlockingDirectory() blockingDirectory {
	return blockingDirectory{entered: make(chan struct{}, 1000), open: make(chan struct{})}
}

func (g blockingDirectory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	g.entered <- struct{}{}
	select {
	case <-g.open:
		return g.fakeDirectory.Admits(ctx, id, user)
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func TestFullQueueReturnsRetryableDenial(t *testing.T) {
	t.Parallel()
	g := newBlockingDirectory()
	r := start(t, fixtureOptions{directory: g, opts: authcallout.Options{Workers: 1, QueueLength: 1}})
	fields := map[string]string{"auth_token": token(t, "alice", time.Hour)}
	outcomes := make(chan loginResult, 2)
	connect := func() {
		l, err := r.dial(session.AccessRequest{Join: "c1"}, fields)
		if err != nil {
			t.Error(err)
		}
		outcomes <- l
	}
	go connect() // occupies the worker until g.open is closed
	<-g.entered
	go connect() // fills the queue
	testkit.Eventually(t, "one in the queue", func() bool { return r.service.Stats().Queued == 1 })

	l := r.connect(t, session.AccessRequest{Join: "c1"}, fields)
	if l.reply != authViolation || l.denial == nil || l.denial.Final || l.denial.Reason != "too many logins at the moment: try again" {
		t.Errorf("server says %q, %+v", l.reply, l.denial)
	}
	if l.elapsed > testkit.WaitLimit {
		t.Errorf("denied after %v, want an immediate denial", l.elapsed)
	}
	close(g.open)
	for range 2 {
		if l := <-outcomes; l.reply != "PONG" {
			t.Errorf("queued login: server says %q, %v", l.reply, l.denial)
		}
	}
	if n := r.service.Stats().Denied[authcallout.CauseQueueFull]; n != 1 {
		t.Errorf("%d denied by the full queue, want 1", n)
	}
}

func TestTimeoutIncludesQueueTime(t *testing.T) {
	t.Parallel()
	g := newBlockingDirectory() // never opened, so the only worker blocks until the timeout
	r := start(t, fixtureOptions{directory: g, opts: authcallout.Options{Workers: 1, Timeout: 200 * time.Millisecond}})
	fields := map[string]string{"auth_token": token(t, "alice", time.Hour)}
	var clients sync.WaitGroup
	for range 5 {
		clients.Go(func() {
			l, err := r.dial(session.AccessRequest{Join: "c1"}, fields)
			if err != nil || l.denial == nil || l.denial.Final || l.elapsed > testkit.WaitLimit {
				t.Errorf("%v, denial %v after %v: want a prompt, retryable denial", err, l.denial, l.elapsed)
			}
		})
	}
	clients.Wait()
	if n := r.service.Stats().Denied[authcallout.CauseTimeout]; n != 5 {
		t.Errorf("%d denied by timeout, want 5", n)
	}
}

func TestNewServiceReplacesStoppedService(t *testing.T) {
	t.Parallel()
	r := start(t, fixtureOptions{})
	stop(t, r.service.Stop)
	nc, err := r.engine.Connect(natsconf.ComponentCallout)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	second := r.serve(t, nc, fixtureOptions{})
	defer stop(t, second.Stop)
	for range 20 {
		if l := r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)}); l.reply != "PONG" {
			t.Errorf("server says %q, %v", l.reply, l.denial)
		}
	}
}

func TestStopCompletesPendingRequests(t *testing.T) {
	t.Parallel()
	g := newBlockingDirectory()
	r := start(t, fixtureOptions{directory: g, opts: authcallout.Options{Workers: 1}})
	outcome := make(chan loginResult, 1)
	go func() { // exits after g.open is closed
		l, err := r.dial(session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
		if err != nil {
			t.Error(err)
		}
		outcome <- l
	}()
	<-g.entered
	stopped := make(chan error, 1)
	go func() { stopped <- r.service.Stop(context.Background()) }() // exits after g.open is closed
	select {
	case err := <-stopped:
		t.Fatalf("Stop returned %v while a request waited", err)
	case <-time.After(50 * time.Millisecond):
	}
	close(g.open)
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if l := <-outcome; l.reply != "PONG" {
		t.Errorf("server says %q, %v", l.reply, l.denial)
	}
	if err := r.service.Stop(context.Background()); err != nil {
		t.Errorf("stopping twice: %v", err)
	}
	if err := r.service.Start(t.Context()); !errors.Is(err, authcallout.ErrStarted) {
		t.Errorf("start after stop: %v", err)
	}
}

func TestStopTimeoutDeniesPendingRequests(t *testing.T) {
	t.Parallel()
	g := newBlockingDirectory() // never opened
	r := start(t, fixtureOptions{directory: g})
	outcome := make(chan loginResult, 1)
	go func() { // exits after the denial
		l, err := r.dial(session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(t, "alice", time.Hour)})
		if err != nil {
			t.Error(err)
		}
		outcome <- l
	}()
	<-g.entered
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := r.service.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Stop: %v, want the context's error", err)
	}
	if l := <-outcome; l.denial == nil || l.denial.Final {
		t.Errorf("denial %+v, want a retryable one", l.denial)
	}
}

// BenchmarkConnect measures a full login: callout connection, CONNECT, callout request and
// decision. The CPU time covers the whole process, including the server. Compare with
// BenchmarkConnectBaseline.
func BenchmarkConnect(b *testing.B) {
	var callouts atomic.Int64 // nanoseconds
	r := start(b, fixtureOptions{opts: authcallout.Options{OnVerdict: func(v authcallout.Verdict) { callouts.Add(int64(v.Duration)) }}})
	benchmarkConnect(b, r, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(b, "alice", time.Hour)}, "PONG")
	b.ReportMetric(time.Duration(callouts.Load()).Seconds()*1e6/float64(b.N), "µs-callout/connect")
}

// BenchmarkDecide measures an in-process login, including parsing the grant, without
// nats-server or a callout connection.
func BenchmarkDecide(b *testing.B) {
	r := start(b, fixtureOptions{})
	login := session.Login{Token: token(b, "alice", time.Hour), Remote: clientAddr}
	var denied *session.Denial
	if login.Proof, denied = r.service.Screen(b.Context(), login.Token); denied != nil {
		b.Fatal(denied)
	}
	b.ReportAllocs()
	before := processCPUTime()
	for b.Loop() {
		if _, err := r.service.Decide(b.Context(), login, session.AccessRequest{Join: "c1"}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64((processCPUTime()-before).Microseconds())/float64(b.N), "µs-cpu/connect")
}

// BenchmarkConnectEncrypted is BenchmarkConnect with encrypted requests.
func BenchmarkConnectEncrypted(b *testing.B) {
	r := start(b, fixtureOptions{encrypted: true})
	benchmarkConnect(b, r, session.AccessRequest{Join: "c1"}, map[string]string{"auth_token": token(b, "alice", time.Hour)}, "PONG")
}

// BenchmarkConnectDenied measures a login with an invalid token.
func BenchmarkConnectDenied(b *testing.B) {
	r := start(b, fixtureOptions{})
	benchmarkConnect(b, r, session.AccessRequest{}, map[string]string{"auth_token": "bad"}, authViolation)
}

// BenchmarkCallout measures the service alone by sending it sequential requests over NATS.
// Apart from one round trip, all CPU time is the service's.
func BenchmarkCallout(b *testing.B) {
	c := startCalloutFixture(b, nil)
	link, err := c.sessions.Open(session.Key{ServerID: c.serverID, ClientID: 7}, session.AccessRequest{Join: "c1"})
	if err != nil {
		b.Fatal(err)
	}
	defer link.Close()
	data, err := c.request(b).Encode(c.server)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	before := processCPUTime()
	for b.Loop() {
		if _, err := c.nc.Request("$SYS.REQ.USER.AUTH", []byte(data), testkit.WaitLimit); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64((processCPUTime()-before).Microseconds())/float64(b.N), "µs-cpu/connect")
}

// BenchmarkConnectBaseline measures a login without any callout work: a stub denies every
// request with an empty response.
func BenchmarkConnectBaseline(b *testing.B) {
	e, set := startEngine(b, fixtureOptions{})
	r := &fixture{engine: e, keys: set, sessions: session.NewRegistry()}
	nc, err := e.Connect(natsconf.ComponentCallout)
	if err != nil {
		b.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Subscribe("$SYS.REQ.USER.AUTH", respondEmpty); err != nil {
		b.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		b.Fatal(err)
	}
	benchmarkConnect(b, r, session.AccessRequest{}, map[string]string{"auth_token": "x"}, authViolation)
}

func benchmarkConnect(b *testing.B, r *fixture, request session.AccessRequest, fields map[string]string, want string) {
	b.ReportAllocs()
	before := processCPUTime()
	for b.Loop() {
		if l, err := r.dial(request, fields); err != nil || l.reply != want {
			b.Fatal(l.reply, l.denial, err)
		}
	}
	b.ReportMetric(float64((processCPUTime()-before).Microseconds())/float64(b.N), "µs-cpu/connect")
}
