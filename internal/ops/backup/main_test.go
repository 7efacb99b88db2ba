package backup_test

import (
	"bytes"
	"context"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// auditRecorder collects audit events.
type auditRecorder struct {
	mu     sync.Mutex
	events []audit.Event
}

func (a *auditRecorder) Record(e audit.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.events = append(a.events, e)
}

func (a *auditRecorder) all() []audit.Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	return append([]audit.Event(nil), a.events...)
}

// installation is a server with the backup service and an operator's client.
type installation struct {
	*engine.Engine
	client *backup.Client
	audit  *auditRecorder
	// replacing receives the name of a stream when its replacement starts.
	replacing chan string
}

// install starts an installation with the given keys in a new data directory.
func install(t *testing.T, set *keys.Set) installation {
	t.Helper()
	opts := enginetest.Options(t)
	opts.Keys = set
	return serve(t, enginetest.Start(t, opts), set)
}

// serve adds the service to a server.
func serve(t *testing.T, e *engine.Engine, set *keys.Set) installation {
	t.Helper()
	i := installation{Engine: e, audit: &auditRecorder{}, replacing: make(chan string, 1)}
	s, err := backup.New(backup.Deps{
		Status: enginetest.Connect(t, e, natsconf.ComponentBackup), State: enginetest.Connect(t, e, natsconf.ComponentStateBackup),
		Issuer: set.Issuer, Audit: i.audit, OnRestored: func(context.Context) {},
		OnReplacing: func(stream string) {
			select {
			case i.replacing <- stream:
			default:
			}
		},
	}, backup.Options{Dir: filepath.Join(t.TempDir(), "restore"), Version: "1.2.3"})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := s.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	i.client = backup.NewClient(enginetest.Dial(t, e, set.Operator, nats.CustomInboxPrefix(status.InboxOperator)), "operator")
	return i
}

func makeKeys(t *testing.T) *keys.Set {
	t.Helper()
	set, err := keys.Load(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// store publishes m as the given component and waits for the acknowledgement.
func (i installation) store(t *testing.T, part natsconf.Component, m *nats.Msg) {
	t.Helper()
	js, err := jetstream.New(enginetest.Connect(t, i.Engine, part), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.PublishMsg(t.Context(), m); err != nil {
		t.Fatalf("%s: %v", m.Subject, err)
	}
}

// publish stores n statuses.
func (i installation) publish(t *testing.T, n int) {
	t.Helper()
	js, err := jetstream.New(enginetest.Connect(t, i.Engine, natsconf.ComponentBroadcaster), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	for k := range n {
		if _, err := js.PublishMsgAsync(&nats.Msg{Subject: "ingest.c" + strconv.Itoa(k%7) + ".engine", Header: nats.Header{"Nats-Msg-Id": {nats.NewInbox()}}, Data: []byte(`{"text":"` + strconv.Itoa(k) + `"}`)}); err != nil {
			t.Fatal(err)
		}
		if k%1000 == 999 {
			<-js.PublishAsyncComplete()
		}
	}
	<-js.PublishAsyncComplete()
}

func (i installation) takeBackup(t *testing.T) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := i.client.Take(t.Context(), &file, func(string, int64) {}); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func (i installation) restore(t *testing.T, file []byte, replace bool) error {
	t.Helper()
	_, err := i.client.Restore(t.Context(), bytes.NewReader(file), int64(len(file)), backup.RestoreOptions{Replace: replace}, func(string, int64) {})
	return err
}

// state returns the state of the STATUS stream.
func (i installation) state(t *testing.T) history.State {
	t.Helper()
	s, err := history.NewReader(enginetest.Connect(t, i.Engine, natsconf.ComponentEdge)).State(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}
