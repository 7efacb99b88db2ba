//go:build integration && unix

package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/storagetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestWriteErrorPersistsUntilRestart(t *testing.T) {
	if !storagetest.InSubprocess(t) {
		return
	}
	e := enginetest.Start(t, enginetest.Options(t))
	nc := enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	for i := range 100 {
		if err := ingest(t, nc, testkit.WaitLimit, fmt.Sprintf(`{"text":"%d"}`, i)); err != nil {
			t.Fatal(err)
		}
	}
	if faults := e.Inspect(); len(faults) != 0 || e.Health() != nil {
		t.Fatalf("got faults %v, want none", faults)
	}
	select { // drain any earlier signal
	case <-e.Troubled():
	default:
	}
	free := storagetest.FullDisk(t, 4096)
	if err := ingest(t, nc, 300*time.Millisecond, strings.Repeat("x", 8192)); err == nil {
		t.Fatal("a write to a full disk was acknowledged")
	}
	select {
	case <-e.Troubled():
	case <-time.After(10 * time.Second):
		t.Error("the error was not signaled")
	}
	free()
	if err := ingest(t, nc, 300*time.Millisecond, `{}`); err == nil {
		t.Fatal("the stream recovered without a restart, so Restart may no longer be needed")
	}
	faults := e.Inspect()
	if len(faults) != 1 || faults[0].Stream != engine.StreamStatus || !faults[0].Stays || faults[0].Gone || faults[0].Cause != syscall.EFBIG.Error() {
		t.Fatalf("got %+v", faults)
	}
	if strings.Contains(faults[0].Error(), e.StoreDir()) {
		t.Errorf("%q contains the store directory", faults[0].Error())
	}

	id, url := e.ServerID(), e.ClientURL()
	recreated, err := e.Restart(t.Context())
	if err != nil || len(recreated) != 0 {
		t.Fatalf("re-created: %v, %v", recreated, err)
	}
	if faults := e.Inspect(); len(faults) != 0 {
		t.Errorf("after the restart: %v", faults)
	}
	if e.ServerID() == id || e.ClientURL() != url {
		t.Errorf("server %s at %s, before %s at %s", e.ServerID(), e.ClientURL(), id, url)
	}
	if !nc.IsConnected() || nc.ConnectedServerId() != e.ServerID() {
		t.Error("the component had not reconnected when Restart returned")
	}
	if got := statusState(t, e).Msgs; got != 100 {
		t.Errorf("%d of 100 acknowledged statuses are left", got)
	}
	if err := ingest(t, nc, testkit.WaitLimit, `{}`); err != nil {
		t.Errorf("publishing after the restart: %v", err)
	}
}

func TestDeletedStreamIsDetectedAndRecreated(t *testing.T) {
	t.Parallel()
	opts := enginetest.Options(t)
	const permission = `"$JS.API.STREAM.UPDATE.*"`
	opts.Config = bytes.ReplaceAll(engine.DefaultOptions().Config, []byte(permission), []byte(permission+`, "$JS.API.STREAM.DELETE.*"`))
	e := enginetest.Start(t, opts)
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentStateStreams), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if err := js.DeleteStream(t.Context(), engine.StreamCheckpoints); err != nil {
		t.Fatal(err)
	}
	faults := e.Inspect()
	if len(faults) != 1 || faults[0].Stream != engine.StreamCheckpoints || !faults[0].Stays || !faults[0].Gone {
		t.Fatalf("got %+v", faults)
	}
	if recreated, err := e.Restart(t.Context()); err != nil || !slices.Equal(recreated, []string{engine.StreamCheckpoints}) {
		t.Errorf("re-created: %v, %v", recreated, err)
	}
	if err := e.Health(); err != nil {
		t.Error(err)
	}
}

func TestStopInterruptsRestart(t *testing.T) {
	t.Parallel()
	// The delays make Stop arrive in different phases of the restart. goleak checks that
	// no goroutine is left.
	for delay := 250 * time.Microsecond; delay < 300*time.Millisecond; delay *= 2 {
		e := enginetest.Start(t, enginetest.Options(t))
		done := make(chan error, 1)
		go func() {
			_, err := e.Restart(t.Context())
			done <- err
		}()
		time.Sleep(delay)
		enginetest.Stop(t, e)
		select {
		case err := <-done:
			if err != nil && !errors.Is(err, engine.ErrNotRunning) {
				t.Errorf("stopped after %v: Restart returned %v, want nil or ErrNotRunning", delay, err)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("stopped after %v: Restart has not returned", delay)
		}
	}
}
