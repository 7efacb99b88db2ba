package runs_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// backups takes and restores the backups of a server.
type backups struct {
	s      *server
	client *backup.Client
	// replaced, if set, is called after the streams are replaced, before the service is
	// notified.
	replaced func()
}

func (*backups) Record(audit.Event) {}

func (s *server) startBackups() *backups {
	t := s.t
	b := &backups{s: s}
	service, err := backup.New(backup.Deps{
		Status: enginetest.Connect(t, s.engine, natsconf.ComponentBackup), State: enginetest.Connect(t, s.engine, natsconf.ComponentStateBackup),
		Issuer: s.keys.Issuer, Audit: b, OnReplacing: func(string) {}, UnloadRuns: func() { s.Reload() },
		OpenRuns: func(ctx context.Context) ([]snapshot.Message, error) { return s.OpenRecords(ctx) },
		OnRestored: func(context.Context) {
			if b.replaced != nil {
				b.replaced()
			}
			s.Reload()
		},
	}, backup.Options{Dir: t.TempDir(), Version: "1.2.3"})
	testkit.Must(t, err)
	testkit.Must(t, service.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, service.Stop(context.Background())) })
	b.client = backup.NewClient(enginetest.Dial(t, s.engine, s.keys.Operator, nats.CustomInboxPrefix(status.InboxOperator)), "operator")
	return b
}

func (b *backups) take() []byte {
	var file bytes.Buffer
	testkit.Must(b.s.t, b.client.Take(b.s.t.Context(), &file, func(string, int64) {}))
	return file.Bytes()
}

func (b *backups) restore(file []byte, keepOpen bool) {
	t, opts := b.s.t, backup.RestoreOptions{Replace: true, KeepRunsOpen: keepOpen}
	testkit.Must(t, b.client.Restore(t.Context(), bytes.NewReader(file), int64(len(file)), opts, func(string, int64) {}))
	testkit.Eventually(t, "the runs are recovered", b.s.Recovered)
}

func TestWorkerCannotCompleteRunDuringRestore(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.do("", nil, `{"op":"start","run":"r"}`)
	s.append(nil, "r", "a", "1", "Do ")
	testkit.Must(t, s.Checkpoint())
	file := b.take()
	s.append(nil, "r", "a", "2", "NOT ")
	testkit.Must(t, s.Checkpoint())
	b.replaced = func() {
		if _, statusErr := s.try("", `{"op":"end","run":"r","state":"completed"}`); statusErr == nil {
			t.Error("the run was completed")
		}
	}
	b.restore(file, false)
	s.wantFailed("r", "Do ", "restore")
}

func TestRestoreDropsTextWithoutRecord(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.complete("r", "old")
	testkit.Must(t, purge(t.Context(), s.state, "run.c.r.state"))
	b.restore(b.take(), false)
	s.complete("r", "new")
	if got := s.get("r").Parts["a"]; got != "new" {
		t.Errorf("the text is %q", got)
	}
}

func TestRestoreReusesNothingOfLostAttempt(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	b := s.startBackups()
	s.do("", nil, `{"op":"start","run":"r","attempt":"next"}`)
	s.append(nil, "r", "a", "1", "Do ")
	s.do("", nil, `{"op":"end","run":"r","state":"failed"}`)
	file := b.take()
	b.restore(file, true) // a planned move loses nothing
	s.do("", nil, `{"op":"start","run":"r","attempt":"next","resume":true}`)
	s.check("a delta", s.publish("engine", `{"run":"r","attempt":2,"append":"a","text":"NOT "}`), nil)
	lost := s.do("", nil, `{"op":"ask","run":"r","attempt":2,"question":"q","text":"Refund 40?"}`)
	b.restore(file, false)

	s.do("", status.ErrRunEnded, `{"op":"start","run":"r","attempt":"next","resume":true}`)
	s.do("", status.ErrRunEnded, `{"op":"start","run":"r","attempt":3,"resume":true}`)
	next := s.do("", nil, `{"op":"start","run":"r","attempt":"next"}`)
	if next.Attempt <= lost.Attempt || next.Rev <= lost.Rev {
		t.Errorf("%+v follows %+v", next, lost)
	}
	s.do("", status.ErrWrongAttempt, `{"op":"end","run":"r","attempt":2,"state":"completed"}`)
	s.do("", nil, `{"op":"ask","run":"r","attempt":%d,"question":"q","text":"Refund 4000?"}`, next.Attempt)
	s.restart()
	s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":"yes","attempt":2}`)
	s.do("alice", status.ErrQuestionClosed, `{"op":"answer","run":"r","question":"q","value":"yes"}`)
	s.do("alice", nil, `{"op":"answer","run":"r","question":"q","value":"no","attempt":%d}`, next.Attempt)
}
