package intake_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/intaketest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeDirectory is an in-memory directory.
type fakeDirectory struct {
	mu            sync.Mutex
	conversations map[status.ConversationID]directory.Conversation
	uncached      map[status.ConversationID]bool               // conversations that need a lookup
	reused        status.ConversationID                        // has its second generation
	err           error                                        // if set, returned by every lookup
	beforeLookup  func(context.Context, status.ConversationID) // if set, called before each lookup
}

func (d *fakeDirectory) Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error) {
	d.mu.Lock()
	hold := d.beforeLookup
	d.mu.Unlock()
	if hold != nil {
		hold(ctx, id)
	}
	d.mu.Lock()
	c, ok := d.conversations[id]
	err := d.err
	d.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, directory.ErrNotFound
	}
	return c.AllCategories(), nil
}

func (d *fakeDirectory) Remembers(id status.ConversationID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.uncached[id]
}

func (d *fakeDirectory) KnowsCategory(id status.ConversationID, cat status.Category) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, ok := d.conversations[id]
	return ok && !d.uncached[id] && d.beforeLookup == nil && d.err == nil && c.HasCategory(cat)
}

func (d *fakeDirectory) Generation(id status.ConversationID) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reused == id {
		return "second"
	}
	return ""
}

// reuse deletes a conversation and creates another with its id, without telling the Service.
func (d *fakeDirectory) reuse(id status.ConversationID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reused = id
}

// fakeSenders checks every waiting message with itself, unless it is nil.
type fakeSenders func() *status.Error

func (s fakeSenders) HoldFrom() ingest.SenderCheck {
	if s == nil {
		return nil
	}
	return func(status.ConversationID, status.Category, ingest.Origin) *status.Error { return s() }
}

func (fakeSenders) AwaitRevocation(context.Context, *status.Error) bool { return false }

// submitFunc is a batch of fake runs, which sends nothing.
type submitFunc func(*ingest.Status) ingest.Verdict

func (submit submitFunc) Submit(valid *ingest.Status) ingest.Verdict { return submit(valid) }

func (submitFunc) Flush() {}

// greedyRuns wants every status.
type greedyRuns struct{ intake.Runs }

func (greedyRuns) Wants(*ingest.Status) bool { return true }

func (greedyRuns) MayWant(status.ConversationID, status.Category, []byte) bool { return true }

// complete returns deps with the directory, and with stand-ins for the other missing dependencies.
func complete(deps intake.Deps, dir intake.Directory) intake.Deps {
	deps.Directory = dir
	return intaketest.Complete(deps)
}

func (d *fakeDirectory) put(id status.ConversationID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conversations[id] = directory.Conversation{ID: id, Owner: "ann"}
}

func (d *fakeDirectory) setError(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

// fixture is a server with a Service and two conversations: c1, which has the custom
// category "deploy", and c2.
type fixture struct {
	engine *engine.Engine
	keys   *keys.Set
	dir    *fakeDirectory
	nc     *nats.Conn // the Service's connection
	intake *intake.Service
	log    *logBuffer
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	return newFixtureWithOptions(t, intake.Options{})
}

func newFixtureWithOptions(t testing.TB, opts intake.Options) *fixture {
	t.Helper()
	return newFixtureWithDeps(t, intake.Deps{}, opts)
}

func newFixtureWithDeps(t testing.TB, deps intake.Deps, opts intake.Options) *fixture {
	t.Helper()
	return newFixtureWithConfig(t, deps, opts, nil)
}

// newFixtureWithConfig uses config as nats.conf, or the default configuration if config is nil.
func newFixtureWithConfig(t testing.TB, deps intake.Deps, opts intake.Options, config []byte) *fixture {
	t.Helper()
	server := enginetest.Options(t)
	server.Config = config
	h := &fixture{engine: enginetest.Start(t, server), keys: server.Keys, log: &logBuffer{}, dir: &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{
		"c1": {ID: "c1", Owner: "ann", Categories: []status.Category{"deploy"}},
		"c2": {ID: "c2", Owner: "ben"},
	}}}
	nc := enginetest.Connect(t, h.engine, natsconf.ComponentBroadcaster)
	h.nc = nc
	// Rate-limit the log as production does, so that a misbehaving publisher cannot flood it.
	opts.Logger = slog.New(loglimit.New(slog.NewTextHandler(h.log, nil), loglimit.Options{}))
	var err error
	h.intake, err = intake.New(nc, h.engine.Node(), complete(deps, h.dir), opts)
	testkit.Must(t, err)
	testkit.Must(t, h.intake.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, h.intake.Stop(waitContext(t))) })
	return h
}

// service connects over TCP with the service key.
func (h *fixture) service(t testing.TB, opts ...nats.Option) *nats.Conn {
	t.Helper()
	return h.dial(t, h.keys.Service, opts...)
}

func (h *fixture) operator(t testing.TB) *nats.Conn {
	t.Helper()
	return h.dial(t, h.keys.Operator, nats.CustomInboxPrefix(status.InboxOperator))
}

// subscribe subscribes as an operator and waits until the server has registered the
// subscription.
func (h *fixture) subscribe(t testing.TB, subject string) *nats.Subscription {
	t.Helper()
	nc := h.operator(t)
	sub, err := nc.SubscribeSync(subject)
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	return sub
}

func (h *fixture) dial(t testing.TB, kp nkeys.KeyPair, opts ...nats.Option) *nats.Conn {
	t.Helper()
	return enginetest.Dial(t, h.engine, kp, opts...)
}

// logBuffer collects log output.
type logBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, p...)
	return len(p), nil
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

func waitContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	t.Cleanup(cancel)
	return ctx
}
