package runs_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// server is a NATS server with a run service that a test can replace.
type server struct {
	*runs.Service
	t             *testing.T
	c             status.ConversationID
	opts          runs.Options
	keys          *keys.Set
	engine        *engine.Engine
	deps          runs.Deps
	client, state *nats.Conn
	disrupted     atomic.Bool
	diskFull      atomic.Bool
	contact       atomic.Value
	removed       sync.Map // users without access; "" is the service
	audited       atomic.Pointer[func(audit.Event)]
}

func newServer(t *testing.T, retention streams.Retention, opts runs.Options) *server {
	t.Parallel()
	s := openServer(t, t.TempDir(), retention, opts)
	s.restart()
	return s
}

// openServer starts the NATS server in a directory. restart starts the service.
func openServer(t *testing.T, dir string, retention streams.Retention, opts runs.Options) *server {
	s := &server{t: t, c: "c", opts: opts}
	set, err := keys.Load(dir)
	testkit.Must(s.t, err)
	s.keys = set
	config := []byte(`write_deadline: "1h"`) // some tests block a connection's read loop
	s.engine, err = engine.New(engine.Options{Config: config, Listen: "127.0.0.1:0", StoreDir: dir, Keys: set, Retention: retention})
	testkit.Must(s.t, err)
	testkit.Must(s.t, s.engine.Start(t.Context()))
	s.client, s.state = s.connect(natsconf.ComponentBroadcaster), s.connect(natsconf.ComponentRuns)
	var log logtest.Log
	s.deps = runs.Deps{
		LinkedUntil: func(status.ConversationID, string) time.Time { return time.Time{} },
		Ingest:      s.connect(natsconf.ComponentBroadcaster), Reads: s.client, State: s.state,
		ConnectManager: func() (*nats.Conn, error) { return s.engine.Connect(natsconf.ComponentStreams, nats.SyncQueueLen(128)) },
		IsLeader:       func() bool { return true }, CheckWritable: func() error { return nil },
		MayLackDeletions: func() bool { return false },
		CheckPurge:       func(string) error { return s.deps.CheckSpace() },
		Commit:           func(context.Context, string) error { return nil }, // powercut_test.go has a disk that forgets
		CommitsStatuses:  true,
		CheckSpace: func() error {
			if s.diskFull.Load() {
				return syscall.ENOSPC
			}
			return nil
		},
		Disruption: func() (bool, time.Time) {
			contact, _ := s.contact.Load().(time.Time)
			return s.disrupted.Load(), contact
		},
		MayPublish: func(string, status.ConversationID, status.Category, status.Category) bool { return true },
		Authorize: func(_ context.Context, _ status.ConversationID, sender runs.Sender) *status.Error {
			if _, removed := s.removed.Load(sender.User); removed {
				return status.ErrNotTheirs
			}
			return nil
		},
		Audit: func(e audit.Event) {
			if f := s.audited.Load(); f != nil {
				(*f)(e)
			}
		},
		HasStateSubscriber: s.engine.HasStateSubscriber,
		Logger:             slog.New(slog.NewTextHandler(&log, nil)),
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of the run service:\n%s", &log)
		}
		testkit.Must(s.t, s.Stop(context.Background()))
		for _, nc := range []*nats.Conn{s.client, s.state, s.deps.Ingest} {
			nc.Close()
		}
		testkit.Must(s.t, s.engine.Stop(context.Background()))
	})
	return s
}

func (s *server) connect(part natsconf.Component) *nats.Conn {
	nc, err := s.engine.Connect(part, nats.SyncQueueLen(128)) // as in package app
	testkit.Must(s.t, err)
	return nc
}

// restart crashes the service, if there is one, and starts another.
func (s *server) restart() {
	if s.Service != nil {
		s.Crash()
		testkit.Must(s.t, runs.Settle(s.t.Context(), s.deps)) // a killed process has no writes in progress
	}
	s.Service = runs.New(s.deps, s.opts)
	testkit.Must(s.t, s.Start(s.t.Context()))
}

// try sends a request as the user, or as a service if user is empty.
func (s *server) try(user status.UserID, body string) ([]byte, *status.Error) {
	role := runs.RoleUser
	if user == "" {
		role = runs.RoleService
	}
	return s.Do(s.t.Context(), s.c, runs.Sender{Role: role, User: user}, []byte(body))
}

func (s *server) check(what string, got, want *status.Error) {
	s.t.Helper()
	if (got == nil) != (want == nil) || got != nil && !got.Is(want) {
		s.t.Fatalf("%.200s: got error %v, want %v", what, got, want)
	}
}

func (s *server) do(user status.UserID, want *status.Error, format string, args ...any) (run status.Run) {
	s.t.Helper()
	body := fmt.Sprintf(format, args...)
	data, statusErr := s.try(user, body)
	s.check(body, statusErr, want)
	if statusErr == nil {
		testkit.Must(s.t, json.Unmarshal(data, &run))
	}
	return run
}

func (s *server) get(id string) status.Run {
	s.t.Helper()
	run := s.do("", nil, `{"op":"get","run":%q}`, id)
	for more := run.More; more != ""; {
		page := s.do("", nil, `{"op":"get","run":%q,"cursor":%q}`, id, more)
		for part, text := range page.Parts {
			run.Parts[part] += text
		}
		more = page.More
	}
	return run
}

// message returns a status as intake passes it on.
func (s *server) message(cat status.Category, payload, reply string) *ingest.Status {
	valid := ingest.NewStatus()
	target := &ingest.Target{Conversation: s.c, Category: cat}
	s.check(payload, valid.SetPayload(&ingest.Published{Target: target, Reply: []byte(reply), Data: []byte(payload)}, time.Now()), nil)
	s.check(payload, valid.SetHeader(nil, "", cat), nil)
	return valid
}

// submit passes a status on as intake does.
func (s *server) submit(cat status.Category, payload, reply string) *status.Error {
	valid := s.message(cat, payload, reply)
	batch := s.NewBatch(ingest.InOrder)
	verdict := batch.Submit(valid)
	batch.Flush()
	if verdict == ingest.Ordinary {
		testkit.Must(s.t, s.deps.Ingest.PublishMsg(valid.Msg()))
	}
	return verdict.Refusal()
}

func (s *server) inbox() *nats.Subscription {
	sub, err := s.client.SubscribeSync(s.client.NewInbox())
	testkit.Must(s.t, err)
	testkit.Must(s.t, s.client.FlushTimeout(testkit.WaitLimit))
	return sub
}

func (s *server) publish(cat status.Category, payload string) *status.Error {
	sub := s.inbox()
	defer sub.Unsubscribe()
	if statusErr := s.submit(cat, payload, sub.Subject); statusErr != nil {
		return statusErr
	}
	m, err := sub.NextMsg(testkit.WaitLimit)
	testkit.Must(s.t, err)
	return status.ErrorOf(m.Data)
}

func delta(run, part, id, text string) string {
	quoted, _ := json.Marshal(text)
	return fmt.Sprintf(`{"run":%q,"append":%q,"id":%q,"text":%s}`, run, part, id, quoted)
}

func (s *server) append(want *status.Error, run, part, id, text string) {
	s.t.Helper()
	s.check("delta "+id, s.publish("engine", delta(run, part, id, text)), want)
}

// storedStatus is a status of a run in STATUS.
type storedStatus struct {
	seq               uint64
	Run, Append, Text string
	Replace           bool
	Metadata          struct {
		Resume bool
		Event  string `json:"run_event"`
		Rev    int
		State  status.RunState
	}
}

func (s *server) stored(run string) (all []storedStatus) {
	testkit.Must(s.t, scan(s.t.Context(), s.client, "STATUS", status.ConversationSubjects(s.c), func(seq uint64, h nats.Header, data []byte) bool {
		if m := (storedStatus{seq: seq}); h.Get(status.HeaderRun) != "" && json.Unmarshal(data, &m) == nil && m.Run == run {
			all = append(all, m)
		}
		return true
	}))
	return all
}

// countRunsMessages counts the messages of the stream RUNS.
func (s *server) countRunsMessages() int { return s.count("run.>") }

func (s *server) count(filter string) (n int) {
	testkit.Must(s.t, scan(s.t.Context(), s.state, "RUNS", filter, func(uint64, nats.Header, []byte) bool { n++; return true }))
	return n
}

// scan visits the messages of a stream until f returns false.
func scan(ctx context.Context, nc *nats.Conn, stream, filter string, f func(uint64, nats.Header, []byte) bool) error {
	for seq := uint64(1); ; {
		var batch []directget.Message
		_, err := directget.Get(ctx, nc, stream, directget.Request{Seq: seq, NextFor: filter, Batch: 500, MaxBytes: 256 << 10}, func(m directget.Message) { batch = append(batch, m) })
		if err != nil || batch == nil {
			return err
		}
		for _, m := range batch {
			seq = m.Sequence + 1
			if !f(m.Sequence, m.Header.Map(), m.Data) {
				return nil
			}
		}
	}
}

// purge removes messages from RUNS.
func purge(ctx context.Context, nc *nats.Conn, filter string) error {
	_, err := leader.Request(ctx, nc, "$JS.API.STREAM.PURGE.RUNS", fmt.Appendf(nil, `{"filter":%q}`, filter))
	return err
}
