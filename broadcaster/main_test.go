package broadcaster_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/platform/keys"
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
	err           error // if set, returned by every lookup
}

func (d *fakeDirectory) Categories(_ context.Context, id status.ConversationID) ([]status.Category, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err != nil {
		return nil, d.err
	}
	if c, ok := d.conversations[id]; ok {
		return c.AllCategories(), nil
	}
	return nil, directory.ErrNotFound
}

func (*fakeDirectory) Remembers(status.ConversationID) bool { return true }

func (*fakeDirectory) KnowsCategory(status.ConversationID, status.Category) bool { return false }

func (*fakeDirectory) Generation(status.ConversationID) string { return "" }

func (*fakeDirectory) MayFindCategory(status.ConversationID, status.Category) bool { return false }

func (*fakeDirectory) FindCategory(context.Context, status.ConversationID, status.Category) bool {
	return false
}

func (d *fakeDirectory) setError(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
}

// fixture is a server with an intake and two conversations: c1, which has the custom
// category "deploy", and c2.
type fixture struct {
	engine *engine.Engine
	keys   *keys.Set
	dir    *fakeDirectory
	intake *intake.Service
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	server := enginetest.Options(t)
	h := &fixture{engine: enginetest.Start(t, server), keys: server.Keys, dir: &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{
		"c1": {ID: "c1", Owner: "ann", Categories: []status.Category{"deploy"}},
		"c2": {ID: "c2", Owner: "ben"},
	}}}
	h.intake = h.startIntake(t, enginetest.Connect(t, h.engine, natsconf.ComponentBroadcaster))
	t.Cleanup(func() { testkit.Must(t, h.intake.Stop(waitContext(t))) })
	return h
}

func (h *fixture) startIntake(t testing.TB, nc *nats.Conn) *intake.Service {
	t.Helper()
	s, err := intake.New(nc, h.engine.Node(), intaketest.Complete(intake.Deps{Directory: h.dir}), intake.Options{})
	testkit.Must(t, err)
	testkit.Must(t, s.Start(t.Context()))
	return s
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

func waitContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	t.Cleanup(cancel)
	return ctx
}

// storedCount returns the number of statuses in the stream.
func (h *fixture) storedCount(t testing.TB) uint64 {
	t.Helper()
	js, err := jetstream.New(h.operator(t), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	s, err := js.Stream(waitContext(t), engine.StreamStatus)
	testkit.Must(t, err)
	return s.CachedInfo().State.Msgs
}

func ackOf(sequence int) []byte { return fmt.Appendf(nil, `{"stream":"STATUS","seq":%d}`, sequence) }
