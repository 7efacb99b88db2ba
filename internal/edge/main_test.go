package edge_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a real server with the edge, a directory and the stream, wired as in package app.
type fixture struct {
	engine    *engine.Engine
	keys      *keys.Set
	directory *kv.Directory
	service   *edge.Service
	store     *nats.Conn // has the intake's permissions
	gateway   *nats.Conn
	operator  *nats.Conn
}

// fixtureOptions overrides the fixture's dependencies. A zero field selects the real
// implementation.
type fixtureOptions struct {
	directory edge.Directory
	history   edge.History
	presence  edge.Presence
	known     func(context.Context) (uint64, error)
	opts      edge.Options

	lastDeletion func(status.ConversationID) (uint64, time.Time)
	retention    streams.Retention
}

func newFixture(tb testing.TB, s fixtureOptions) *fixture {
	tb.Helper()
	dir := tb.TempDir()
	set, err := keys.Load(dir)
	if err != nil {
		tb.Fatal(err)
	}
	e, err := engine.New(engine.Options{Listen: "127.0.0.1:0", StoreDir: dir, Keys: set, Retention: s.retention})
	if err != nil {
		tb.Fatal(err)
	}
	if err := e.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, e.Stop) })
	r := &fixture{engine: e, keys: set}
	r.startDirectory(tb)
	r.store, r.gateway = connect(tb, e, natsconf.ComponentBroadcaster), connect(tb, e, natsconf.ComponentGateway)
	r.operator = r.dialOperator(tb)
	r.startEdge(tb, s)
	return r
}

// startDirectory creates c1, owned by alice with member bob, and c2, owned by carol without
// members.
func (r *fixture) startDirectory(tb testing.TB) {
	tb.Helper()
	r.directory = kv.New(connect(tb, r.engine, natsconf.ComponentDirectory), kv.Options{})
	if err := r.directory.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, r.directory.Stop) })
	for _, c := range []directory.Conversation{
		{ID: "c1", Owner: "alice", Members: []status.UserID{"bob"}, Categories: []status.Category{"deploy"}},
		{ID: "c2", Owner: "carol@example.com"},
	} {
		if err := r.directory.Create(tb.Context(), c); err != nil {
			tb.Fatal(err)
		}
	}
}

func (r *fixture) startEdge(tb testing.TB, s fixtureOptions) {
	tb.Helper()
	nc := connect(tb, r.engine, natsconf.ComponentEdge)
	deps := edge.Deps{Directory: s.directory, History: s.history, Presence: s.presence, Known: s.known, LastDeletion: s.lastDeletion}
	if deps.Directory == nil {
		deps.Directory = r.directory
	}
	if deps.History == nil {
		deps.History = history.NewReader(nc)
	}
	if s.opts.Timeout == 0 {
		s.opts.Timeout = testkit.WaitLimit // the default is too short on a busy machine
	}
	if s.opts.History.MaxAge == 0 {
		s.opts.History.MaxAge = 10 * time.Minute // the default would cut long replies on a busy machine
	}
	var err error
	if r.service, err = edge.New(nc, r.engine.Node(), deps, s.opts); err != nil {
		tb.Fatal(err)
	}
	if err := r.service.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, r.service.Stop) })
}

func connect(tb testing.TB, e *engine.Engine, component natsconf.Component) *nats.Conn {
	tb.Helper()
	nc, err := e.Connect(component)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(nc.Close)
	return nc
}

func (r *fixture) dialOperator(tb testing.TB) *nats.Conn {
	tb.Helper()
	public, err := r.keys.Operator.PublicKey()
	if err != nil {
		tb.Fatal(err)
	}
	nc, err := nats.Connect(r.engine.ClientURL(), nats.Nkey(public, r.keys.Operator.Sign), nats.CustomInboxPrefix(status.InboxOperator), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(nc.Close)
	return nc
}

func stop(tb testing.TB, stop func(context.Context) error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	if err := stop(ctx); err != nil {
		tb.Error(err)
	}
}

// ingest stores one status as the intake does, and returns its sequence.
func (r *fixture) ingest(tb testing.TB, c status.ConversationID, cat status.Category, data string) uint64 {
	tb.Helper()
	m, err := r.store.Request(status.IngestSubject(c, cat), []byte(data), testkit.WaitLimit)
	if err != nil {
		tb.Fatal(err)
	}
	var ack struct {
		Seq   uint64        `json:"seq"`
		Error *status.Error `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &ack); err != nil || ack.Error != nil {
		tb.Fatal(err, ack.Error)
	}
	return ack.Seq
}

// mustRequest sends a request and returns the parsed reply.
func mustRequest(tb testing.TB, nc *nats.Conn, subject string) (edge.Welcome, *status.Error, nats.Header) {
	tb.Helper()
	w, refusal, header, err := request(nc, subject, testkit.WaitLimit)
	if err != nil {
		tb.Fatalf("%s: %v", subject, err)
	}
	return w, refusal, header
}

func request(nc *nats.Conn, subject string, timeout time.Duration) (edge.Welcome, *status.Error, nats.Header, error) {
	m, err := nc.Request(subject, nil, timeout)
	if err != nil {
		return edge.Welcome{}, nil, nil, err
	}
	var body struct {
		edge.Welcome
		Error *status.Error `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &body); err != nil {
		return edge.Welcome{}, nil, nil, fmt.Errorf("%w in %s", err, m.Data)
	}
	return body.Welcome, body.Error, m.Header, nil
}
