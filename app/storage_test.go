//go:build integration && unix

package app_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/watchdog"
	"github.com/statuswire/statuswire/internal/testutil/storagetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// waitForReadyz waits until the /readyz response contains want.
func waitForReadyz(t *testing.T, a *app.App, want string) {
	t.Helper()
	var body string
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if _, body = get(t, a.Endpoints().HTTP+"/readyz"); strings.Contains(body, want) {
			return
		}
	}
	t.Fatalf("/readyz says %q, want %q", body, want)
}

// storageFixture is an app with a publishing service and a subscribed client.
type storageFixture struct {
	app     *app.App
	service jetstream.JetStream
	dir     string

	mu       sync.Mutex // guards received
	received []string
}

func newStorageFixture(t *testing.T) *storageFixture {
	t.Helper()
	c := &storageFixture{dir: t.TempDir()}
	c.app = newApp(t, app.Options{DataDir: c.dir})
	start(t, c.app)
	login, err := nats.NkeyOptionFromSeed(keys.ServiceFile(c.dir))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(c.app.Endpoints().NATS, login, nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	if c.service, err = jetstream.New(nc); err != nil {
		t.Fatal(err)
	}
	set, err := keys.Load(c.dir)
	if err != nil {
		t.Fatal(err)
	}
	client := adminclient.New(connectOperator(t, c.app, c.dir), admin.OperatorName)
	if _, err := client.Create(t.Context(), admin.CreateRequest{ID: "c1", Owner: "alice"}); err != nil {
		t.Fatalf("create conversation: %v", err)
	}
	token, err := identity.Issue(set.TokenSecret, "alice", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	subscriber := connectAs(t, c.app.Endpoints().WS, nats.Token(token))
	if _, err := subscriber.Subscribe("status.c1.tool", func(m *nats.Msg) {
		c.mu.Lock()
		defer c.mu.Unlock()
		var s status.Message
		if err := json.Unmarshal(m.Data, &s); err != nil {
			t.Error(err)
		}
		c.received = append(c.received, s.Text)
	}); err != nil {
		t.Fatal(err)
	}
	if err := subscriber.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	return c
}

// publish publishes a status and returns the error, if any.
func (c *storageFixture) publish(t *testing.T, text string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err := c.service.Publish(ctx, "status.c1.tool", fmt.Appendf(nil, `{"text":%q}`, text))
	return err
}

func (c *storageFixture) waitReceived(t *testing.T, done func([]string) bool) {
	t.Helper()
	var got []string
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		c.mu.Lock()
		got = slices.Clone(c.received)
		c.mu.Unlock()
		if done(got) {
			return
		}
	}
	t.Errorf("client received %d statuses: %.2000q", len(got), got)
}

func TestFullDiskIsReportedAndServerRecovers(t *testing.T) {
	if !storagetest.InSubprocess(t) {
		return
	}
	c := newStorageFixture(t)
	var sent []string
	ok := func(text string) {
		t.Helper()
		if err := c.publish(t, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		sent = append(sent, text)
	}
	for i := range 20 {
		ok(fmt.Sprint("before ", i))
	}
	free := storagetest.FullDisk(t, 1)
	// The publish that hits the full disk must get an error too, although JetStream does not
	// reply.
	if err := c.publish(t, "first"); !isUnavailableError(err) {
		t.Errorf("the first status that cannot be stored: %v", err)
	}
	if err := c.publish(t, "second"); !isUnavailableError(err) || !strings.Contains(err.Error(), syscall.EFBIG.Error()) {
		t.Errorf("second status: %v", err)
	}
	waitForReadyz(t, c.app, "not ready: ")
	waitForReadyz(t, c.app, "stream STATUS is not writable: "+syscall.EFBIG.Error())
	if _, body := get(t, c.app.Endpoints().HTTP+"/readyz"); strings.Contains(body, c.dir) {
		t.Errorf("/readyz reveals the data directory: %q", body)
	}
	if resp, body := get(t, c.app.Endpoints().HTTP+"/healthz"); resp.StatusCode != 200 {
		t.Errorf("a full disk must not fail liveness, but /healthz returned %q", body)
	}
	if metric(t, c.app, `statuswire_nats_stream_healthy{stream="STATUS"}`) != 0 {
		t.Error("the metrics say that the stream is healthy")
	}

	free()
	waitForReadyz(t, c.app, "ready\n")
	for deadline := time.Now().Add(10 * time.Second); metric(t, c.app, `statuswire_nats_stream_healthy{stream="STATUS"}`) != 1 ||
		metric(t, c.app, "statuswire_nats_restarts_total") < 1; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the metrics do not show the recovery")
		}
	}
	for i := range 20 {
		ok(fmt.Sprint("after ", i))
	}
	c.waitReceived(t, func(received []string) bool { return slices.Equal(received, sent) })
}

func TestDeletedStreamsAreRecreated(t *testing.T) {
	t.Parallel()
	c := newStorageFixture(t)
	if err := c.publish(t, "old"); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(c.dir, "streams")); err != nil {
		t.Fatal(err)
	}
	waitForReadyz(t, c.app, "it no longer exists")
	waitForReadyz(t, c.app, "ready\n")
}

// The disk fills up repeatedly while a service publishes. The client must receive every
// acknowledged status once and in order, across all server restarts.
func TestRepeatedFullDiskLosesNoAcknowledgedStatus(t *testing.T) {
	if !storagetest.InSubprocess(t) {
		return
	}
	c := newStorageFixture(t)
	p, err := broadcaster.NewPublisher(c.service.Conn(), broadcaster.PublisherOptions{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	acked := make(chan []string)
	var count atomic.Int64
	waitForAcks := func() {
		t.Helper()
		for now, deadline := count.Load(), time.Now().Add(60*time.Second); count.Load() < now+5; time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("no status was acknowledged for a minute")
			}
		}
	}
	go func() { // exits when ctx is canceled
		var all []string
		for i := 0; ctx.Err() == nil; i++ {
			text := fmt.Sprint("status ", i)
			// Publish retries with the same id after a rejection or a timeout.
			_, err := p.Publish(ctx, "c1", status.Message{Category: "tool", Text: text})
			if err == nil {
				all = append(all, text)
				count.Add(1)
			} else if ctx.Err() == nil {
				t.Errorf("%s: %v", text, err)
			}
		}
		acked <- all
	}()
	for round := range 3 {
		waitForAcks()
		free := storagetest.FullDisk(t, 1)
		waitForReadyz(t, c.app, "not ready: ")
		free()
		waitForReadyz(t, c.app, "ready\n")
		if n := metric(t, c.app, "statuswire_nats_restarts_total"); n < float64(round+1) {
			t.Errorf("%v restarts after round %d", n, round)
		}
	}
	waitForAcks()
	cancel()
	sent := <-acked
	// The last status may have been stored without being acknowledged in time.
	c.waitReceived(t, func(received []string) bool {
		return len(received) >= len(sent) && len(received) <= len(sent)+1 && slices.Equal(received[:len(sent)], sent)
	})
}

// startUnrestartable starts an app whose streams are then removed, and whose NATS server
// cannot be restarted. Its cleanup checks that Stop does not wait for that server.
func startUnrestartable(t *testing.T, storage watchdog.Options) *app.App {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir) // includes are resolved in the working directory
	const included = "more.conf"
	if err := os.WriteFile(included, []byte("max_traced_msg_len: 100\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	opts := app.Options{DataDir: dir, Storage: storage}
	opts.Engine.Config = append(engine.DefaultOptions().Config, "\ninclude '"+included+"'\n"...)
	opts.HTTP, opts.Engine.Listen = "127.0.0.1:0", "127.0.0.1:0"
	a, err := app.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		// Stop may fail, but it must not wait for a server that will never start.
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := a.Stop(ctx); err != nil && strings.Contains(err.Error(), "deadline") {
			t.Error(err)
		}
	})
	start(t, a)
	if err := os.Remove(included); err != nil { // the next server cannot read its configuration
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "streams")); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestStopDoesNotWaitForUnfinishedRestart(t *testing.T) {
	a := startUnrestartable(t, watchdog.Options{GiveUpAfter: time.Hour})
	waitForReadyz(t, a, "the NATS server is not running")
	if err := a.Alive(); err != nil {
		t.Errorf("watchdog gave up: %v", err)
	}
}

func TestFailedServerRestartFailsLiveness(t *testing.T) {
	a := startUnrestartable(t, watchdog.Options{GiveUpAfter: time.Millisecond, FirstWait: 10 * time.Millisecond})
	select {
	case <-a.Dead():
	case <-time.After(time.Minute):
		t.Fatal("watchdog did not give up")
	}
	if err := a.Alive(); err == nil || !strings.Contains(err.Error(), "more.conf") {
		t.Errorf("got %v", err)
	}
	if resp, body := get(t, a.Endpoints().HTTP+"/healthz"); resp.StatusCode != 503 || !strings.HasPrefix(body, "not alive: ") {
		t.Errorf("/healthz: %s %s", resp.Status, body)
	}
}
