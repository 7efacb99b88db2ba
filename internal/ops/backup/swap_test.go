//go:build integration

package backup_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func publish(t *testing.T, e *engine.Engine, texts ...string) {
	t.Helper()
	js, err := jetstream.New(enginetest.Connect(t, e, natsconf.ComponentBroadcaster), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		if _, err := js.Publish(t.Context(), "ingest.c1.engine", []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
}

// statuses returns the payloads of the stored statuses.
func statuses(t *testing.T, e *engine.Engine) (texts []string) {
	t.Helper()
	out, in := io.Pipe()
	go func() { // exits when the pipe closes
		_, err := snapshot.Take(t.Context(), enginetest.Connect(t, e, natsconf.ComponentBackup), engine.StreamStatus, in)
		in.CloseWithError(err)
	}()
	r, err := snapshot.NewReader(out)
	if err != nil {
		t.Fatal(err)
	}
	err = r.Each(func(m snapshot.Message) error {
		if m.Subject == "status.c1.engine" {
			texts = append(texts, string(m.Data))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

func epoch(t *testing.T, e *engine.Engine) string {
	t.Helper()
	s, err := history.NewReader(enginetest.Connect(t, e, natsconf.ComponentEdge)).State(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s.Epoch
}

// putAndCrash stops the server while it receives the new stream, after the old one was deleted.
// It first sends some data, because a server that is stopped just as a restore begins never
// finishes shutting down (nats-server 2.15.2, processStreamRestore).
func putAndCrash(t *testing.T, s *backup.Swap, e *engine.Engine) error {
	t.Helper()
	const messageBytes = 64 << 10
	n := uint64(runtime.GOMAXPROCS(0)+2) * (2 << 20) / messageBytes // more than the compressor buffers
	return s.Put(t.Context(), nil, snapshot.State{Messages: n, First: 1, Last: n}, func(w *snapshot.Writer) error {
		data, old := make([]byte, messageBytes), time.Now().Add(-time.Hour)
		for sequence := range n {
			rand.Read(data) // incompressible
			if err := w.Write(snapshot.Message{Subject: "status.c2.engine", Sequence: sequence + 1, Time: old, Data: data}); err != nil {
				return err
			}
		}
		enginetest.Stop(t, e)
		return errors.New("killed")
	})
}

// A server killed during a restore has neither the old nor the new stream.
func TestResumeRollsBackAfterCrashDuringRestore(t *testing.T) {
	for _, c := range []struct {
		name        string
		since, want []string
	}{
		{"alone", nil, []string{"a", "b", "c"}},
		{"with newer messages", []string{"d"}, []string{"a", "b", "c", "d"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			opts, dir := enginetest.Options(t), t.TempDir()
			e := enginetest.Start(t, opts)
			publish(t, e, "a", "b", "c")
			before := epoch(t, e)
			s, err := backup.BeginSwap(t.Context(), enginetest.Connect(t, e, natsconf.ComponentBackup), engine.StreamStatus, dir)
			if err != nil {
				t.Fatal(err)
			}
			if err := putAndCrash(t, s, e); !errors.Is(err, backup.ErrRollbackFailed) {
				t.Fatal(err)
			}

			e = enginetest.Start(t, opts)
			if current := statuses(t, e); len(current) != 0 {
				t.Fatalf("there are %q", current)
			}
			publish(t, e, c.since...)
			state := enginetest.Connect(t, e, natsconf.ComponentBackup)
			err = backup.ResumeSwaps(t.Context(), dir, func(string) *nats.Conn { return state }, func(stream string, err error) {
				if stream != engine.StreamStatus || err != nil {
					t.Errorf("%s: %v", stream, err)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			if current := statuses(t, e); !reflect.DeepEqual(current, c.want) {
				t.Errorf("there are %q, want %q", current, c.want)
			}
			if current := epoch(t, e); (current == before) != (len(c.since) == 0) {
				t.Errorf("the epoch was %s and is %s", before, current)
			}
			publish(t, e, "next")
			if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
				t.Errorf("leftover files: %v %v", left, err)
			}
		})
	}
}

// A copy that cannot be restored yet, for example on a full disk, must be kept.
func TestResumeKeepsCopyWhenRollbackFails(t *testing.T) {
	opts, dir := enginetest.Options(t), t.TempDir()
	e := enginetest.Start(t, opts)
	publish(t, e, "a")
	nc := enginetest.Connect(t, e, natsconf.ComponentBackup)
	s, err := backup.BeginSwap(t.Context(), nc, engine.StreamStatus, dir)
	if err != nil {
		t.Fatal(err)
	}
	_ = putAndCrash(t, s, e)
	ended, end := context.WithCancel(t.Context())
	end()
	var failed error
	if err := backup.ResumeSwaps(ended, dir, func(string) *nats.Conn { return nc }, func(_ string, err error) { failed = err }); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); failed == nil || err != nil || len(left) != 2 {
		t.Errorf("%v; got files %v %v, want the copy and its journal", failed, left, err)
	}
}
