package runs_test

import (
	"bytes"
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/snapshot"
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
	_, err := b.client.Restore(t.Context(), bytes.NewReader(file), int64(len(file)), opts, func(string, int64) {})
	testkit.Must(t, err)
	testkit.Eventually(t, "the runs are recovered", b.s.Recovered)
}
