//go:build unix

package engine_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/watchdog"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/storagetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// On a busy machine, nats-server's health check can time out and report that it accepts no
// connections. That must not restart a working server and disconnect all clients.
func TestSkippedHealthCheckIsNotFault(t *testing.T) {
	t.Parallel()
	srv, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	h := srv.Healthz(&server.HealthzOptions{Account: natsconf.AccountStatus, Stream: engine.StreamStatus}) // not ready, because it was never started
	if h.StatusCode != http.StatusInternalServerError {
		t.Fatalf("health is %+v", h)
	}
	dir := t.TempDir()
	if fault := engine.FaultOf(h, dir); fault.Cause != "" {
		t.Errorf("got fault %v, want none", fault)
	}
	h.StatusCode = http.StatusServiceUnavailable // the check ran and failed
	if fault := engine.FaultOf(h, dir); !fault.Stays {
		t.Errorf("got fault %v for an unhealthy stream", fault)
	}
}

// The watchdog restarts the server for a missing stream only if a later check confirms it.
func TestDirectoryWithoutStreamIsReportedMissing(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	dir := filepath.Join(e.Server().JetStreamConfig().StoreDir, natsconf.AccountStatus, "streams", "CREATING")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	h := engine.StreamHealth(e.Server(), natsconf.AccountStatus, "CREATING", false)
	if fault := engine.FaultOf(h, dir); !fault.Stays || !fault.Gone {
		t.Errorf("health %+v: got fault %+v", h, fault)
	}
}

// The test does not restart the server, because another test could take the port meanwhile.
func TestRestartAsksForSameRandomPort(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.Listen = "127.0.0.1:0"
	e := enginetest.Start(t, opts)
	next, err := e.NextServerOptions()
	testkit.Must(t, err)
	if got := fmt.Sprintf("nats://%s:%d", next.Host, next.Port); got != e.ClientURL() {
		t.Errorf("the next server would listen at %s, want %s", got, e.ClientURL())
	}
}

// A store that fails to write its index has failed permanently, but nats-server's health check
// shows that only after the next write. The node must not stay ready until then.
func TestInspectReportsLoggedWriteError(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	e.Server().Errorf("Filestore [%s] Critical write error: %v", engine.StreamStatus, syscall.EMFILE)
	faults := e.Inspect()
	if len(faults) != 1 || faults[0].Stream != engine.StreamStatus || !faults[0].Stays || faults[0].Cause != syscall.EMFILE.Error() {
		t.Fatalf("got %+v", faults)
	}
	if _, err := e.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	if faults := e.Inspect(); len(faults) != 0 {
		t.Errorf("after the restart: %v", faults)
	}
}

func TestRestartRecreatesStreamsAfterDirectoryRemoval(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.StoreDir = filepath.Join(opts.StoreDir, "streams")
	e := enginetest.Start(t, opts)
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	if err := ingest(t, nc, testkit.WaitLimit, `{}`); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(opts.StoreDir); err != nil {
		t.Fatal(err)
	}
	faults := e.Inspect()
	if len(faults) != len(e.Streams()) || len(faults) < 4 {
		t.Fatalf("of %v: %v", e.Streams(), faults)
	}
	for _, f := range faults {
		if !f.Stays || !f.Gone {
			t.Errorf("got %+v", f)
		}
	}
	recreated, err := e.Restart(t.Context())
	if err != nil || len(recreated) != len(e.Streams()) {
		t.Fatalf("re-created: %v, %v", recreated, err)
	}
	if err := ingest(t, nc, testkit.WaitLimit, `{}`); err != nil || statusState(t, e).Msgs != 1 {
		t.Errorf("publishing after the restart: %v, %d are stored", err, statusState(t, e).Msgs)
	}
}

func TestJetStreamShutdownIsDetectedAndRecovered(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	if err := e.Server().ShutdownJetStream(); err != nil { // as happens after a write fails with a permission error
		t.Fatal(err)
	}
	testkit.Eventually(t, "every stream has a fault", func() bool { return len(e.Inspect()) == len(e.Streams()) })
	if recreated, err := e.Restart(t.Context()); err != nil || len(recreated) != 0 {
		t.Fatalf("re-created: %v, %v", recreated, err)
	}
	if err := e.Health(); err != nil {
		t.Error(err)
	}
}

func TestServicesReconnectAfterRestart(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	e := enginetest.Start(t, opts)
	service := enginetest.Dial(t, e, opts.Keys.Service, nats.ReconnectWait(10*time.Millisecond), nats.MaxReconnects(-1))
	sub, err := service.SubscribeSync("status.*.*")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the service has reconnected", func() bool { return service.ConnectedServerId() == e.ServerID() })
	if err := service.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	if err := ingest(t, enginetest.Connect(t, e, natsconf.ComponentBroadcaster), testkit.WaitLimit, `{}`); err != nil {
		t.Fatal(err)
	}
	if _, err := sub.NextMsg(10 * time.Second); err != nil {
		t.Errorf("no live status after the restart: %v", err)
	}
	// The account's subject mapping and the permissions must still apply.
	broadcaster := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	submitted, err := broadcaster.SubscribeSync("submit.statuswire.c1.engine")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(broadcaster.FlushTimeout(testkit.WaitLimit), service.Publish("status.c1.engine", []byte(`{}`))); err != nil {
		t.Fatal(err)
	}
	if _, err := submitted.NextMsg(10 * time.Second); err != nil {
		t.Errorf("the broadcaster received no status after the restart: %v", err)
	}
}

func TestFailedRestartCanBeRetried(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	opts.StoreDir = filepath.Join(opts.StoreDir, "streams")
	e := enginetest.Start(t, opts)
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	if err := ingest(t, nc, testkit.WaitLimit, `{}`); err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := e.Restart(canceled); err == nil {
		t.Fatal("Restart succeeded with a canceled context")
	}
	if faults := e.Inspect(); len(faults) != len(e.Streams()) {
		t.Errorf("without a server: %v", faults)
	}
	if recreated, err := e.Restart(t.Context()); err != nil || len(recreated) != 0 {
		t.Fatalf("re-created: %v, %v", recreated, err)
	}
	if got := statusState(t, e).Msgs; got != 1 {
		t.Errorf("%d statuses are left of 1", got)
	}
}

func TestRestartFailsBeforeStartAndAfterStop(t *testing.T) {
	t.Parallel()
	e, err := engine.New(enginetest.Options(t))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Restart(t.Context()); !errors.Is(err, engine.ErrNotRunning) {
		t.Errorf("before Start: %v", err)
	}
	if err := e.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	enginetest.Stop(t, e)
	if _, err := e.Restart(t.Context()); !errors.Is(err, engine.ErrNotRunning) {
		t.Errorf("after Stop: %v", err)
	}
}

var _ watchdog.Engine = (*engine.Engine)(nil)

// On a full disk, startup must report the cause rather than just "starting or stopping".
func TestStartReportsWaitingOnFullDisk(t *testing.T) {
	if !storagetest.InSubprocess(t) {
		return
	}
	opts := enginetest.Options(t)
	enginetest.Stop(t, enginetest.Start(t, opts))
	free := storagetest.FullDisk(t, 1)
	e, started := startAsync(t, opts)
	wantWaitingFor(t, e, "to become writable: file too large")
	free()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	if waitingFor := e.Waits(); waitingFor != "" {
		t.Errorf("still waiting for %s after Start returned", waitingFor)
	}
}
