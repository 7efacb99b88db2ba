package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is a fan-out on a real server, and a way to store statuses.
type fixture struct {
	t      testing.TB
	fanout *fanout.Fanout
	stream *faultyStream
	ingest *nats.Conn
	live   *nats.Conn
	admin  *nats.Conn
	// operator connects as an operator, over TCP and in the account of operators.
	operator    func() *nats.Conn
	newReadConn func() *nats.Conn // a connection that reads the stream
}

func newFixture(t testing.TB, opts fanout.Options) *fixture {
	t.Helper()
	return newFixtureWithConfig(t, opts)
}

// newRigOn is newRig with other pieces of nats.conf: each old one, then what stands in its
// place.
func newFixtureWithConfig(t testing.TB, opts fanout.Options, replacements ...string) *fixture {
	t.Helper()
	dir := t.TempDir()
	set, err := keys.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	// The tests themselves say that there is a new leader.
	purge := `publish: { allow: ["$JS.API.STREAM.PURGE.STATUS"`
	conf := strings.Replace(string(statuswire.DefaultNATSConfig()), purge, purge+`, "$JS.EVENT.>"`, 1)
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(conf, pair[0]) {
			t.Fatalf("nats.conf has no %s", pair[0])
		}
		conf = strings.Replace(conf, pair[0], pair[1], 1)
	}
	e, err := engine.New(engine.Options{Config: []byte(conf), StoreDir: dir, Listen: "127.0.0.1:0", Keys: set})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Stop(context.Background()) })
	connect := func(p natsconf.Component) *nats.Conn {
		nc, err := e.Connect(p)
		if err != nil {
			t.Fatal(err)
		}
		return nc
	}
	operator := func() *nats.Conn {
		key, err := nats.NkeyOptionFromSeed(keys.OperatorFile(dir))
		if err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect(e.ClientURL(), key, nats.CustomInboxPrefix(status.InboxOperator), nats.Timeout(testkit.WaitLimit))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(nc.Close)
		return nc
	}
	r := &fixture{t: t, operator: operator, newReadConn: func() *nats.Conn { return connect(natsconf.ComponentFanout) }, ingest: connect(natsconf.ComponentBroadcaster), live: connect(natsconf.ComponentFanout), admin: connect(natsconf.ComponentAdmin)}
	r.stream = &faultyStream{reader: history.NewReader(connect(natsconf.ComponentFanout)), pageSize: replayPageSize, checksBySubject: map[string]int{}}
	if opts.Interest == nil {
		opts.Interest = func(clientID uint64) (all []fanout.Interest, err error) {
			subs, err := e.SubscriptionsOf(clientID)
			for _, s := range subs {
				all = append(all, fanout.Interest(s))
			}
			return all, err
		}
	}
	if opts.RepairAttempts > 0 && opts.Patience == 0 {
		opts.Patience = time.Millisecond // they alone count
	}
	r.fanout = fanout.New(r.live, r.stream, opts)
	if err := r.fanout.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.fanout.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return r
}

// store puts a status into the stream and returns when it is acknowledged.
func (r *fixture) store(conversation, category, text string) {
	r.t.Helper()
	ack, err := r.ingest.Request("ingest."+conversation+"."+category, fmt.Appendf(nil, `{"text":%q}`, text), testkit.WaitLimit)
	if err != nil {
		r.t.Fatal(err)
	}
	if len(ack.Data) == 0 {
		r.t.Fatal("empty ack")
	}
}

// dropBelow takes away what has a lower sequence, as retention does.
func (r *fixture) purgeBelow(seq uint64) {
	r.t.Helper()
	reply, err := r.admin.Request("$JS.API.STREAM.PURGE.STATUS", fmt.Appendf(nil, `{"seq":%d}`, seq), testkit.WaitLimit)
	if err != nil || !strings.Contains(string(reply.Data), `"success":true`) {
		r.t.Fatal(reply, err)
	}
}

func (r *fixture) subscribe(subject, queue string, to fanout.Receiver) *fanout.Subscription {
	r.t.Helper()
	s, err := r.fanout.Subscribe(r.t.Context(), subject, queue, "1", to)
	if err != nil {
		r.t.Fatal(err)
	}
	r.flush()
	return s
}

// flush returns when upstream knows of every subscription.
func (r *fixture) flush() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
	defer cancel()
	if err := r.fanout.Flush(ctx); err != nil {
		r.t.Fatal(err)
	}
}

// stream is the real history, with a door to make it fail.
type faultyStream struct {
	reader    *history.Reader
	checkGate sync.RWMutex // held by who asks for positions
	mu        sync.Mutex
	err       error
	calls     int
	replays   int
	pageSize  int // statuses in a piece

	reads chan string // not nil: takes the subject of each piece before it is read, one by one

	epoch          string // "": the stream's
	unknownEpoch   bool   // its epoch is not known
	laggingReplies int    // how many more times positions are those of an empty stream
	// onPositions is called when positions are asked for; nil for nothing.
	onPositions func()

	positionsErr              error          // what asking for positions fails with
	stateErr                  error          // what asking for the state and for parts fails with
	rangeBlock, stateBlock    chan struct{}  // not nil: parts, and the state, wait for it
	inRange                   bool           // a part is waited for
	queries                   int            // positions, states and parts that were asked for
	checksBySubject           map[string]int // how often
	concurrent, maxConcurrent int            // how many ask at a time
}

// unchecked has no check see what do does before it is done.
func (s *faultyStream) withChecksBlocked(do func()) {
	s.checkGate.Lock()
	defer s.checkGate.Unlock()
	do()
}

func (s *faultyStream) LastSequences(ctx context.Context, subjects ...string) (map[string]uint64, uint64, error) {
	s.checkGate.RLock()
	defer s.checkGate.RUnlock()
	s.mu.Lock()
	for _, subject := range subjects {
		s.checksBySubject[subject]++
	}
	s.queries++
	s.concurrent++
	s.maxConcurrent = max(s.maxConcurrent, s.concurrent)
	err, hook := s.positionsErr, s.onPositions
	behind := s.laggingReplies > 0
	if behind {
		s.laggingReplies--
	}
	s.mu.Unlock()
	if hook != nil {
		hook()
	}
	defer func() {
		s.mu.Lock()
		s.concurrent--
		s.mu.Unlock()
	}()
	if err != nil || behind {
		return nil, 0, err
	}
	return s.reader.LastSequences(ctx, subjects...)
}

// lag has a replica answer n times that has nothing yet.
func (s *faultyStream) lag(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.laggingReplies = n
}

// State implements fanout.Repair.
func (s *faultyStream) State(ctx context.Context) (fanout.StreamState, error) {
	s.mu.Lock()
	s.queries++
	err, held := s.stateErr, s.stateBlock
	s.mu.Unlock()
	if held != nil {
		<-held
	}
	if err != nil {
		return fanout.StreamState{}, err
	}
	state, err := s.reader.State(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != "" {
		state.Epoch = s.epoch
	}
	if s.unknownEpoch {
		state.Epoch = ""
	}
	return fanout.StreamState(state), err
}

// Range implements fanout.Repair.
func (s *faultyStream) Range(ctx context.Context, from uint64) ([]fanout.StoredStatus, error) {
	s.mu.Lock()
	s.queries++
	s.inRange = true
	err, held := s.stateErr, s.rangeBlock
	s.mu.Unlock()
	if held != nil {
		<-held
	}
	if err != nil {
		return nil, err
	}
	messages, err := s.reader.Range(ctx, from)
	return toStoredStatuses(messages), err
}

// questions is how often the stream was asked, but for what is missing.
func (s *faultyStream) queryCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queries
}

// refuse sets what asking for the state, and for parts, fails with.
func (s *faultyStream) setStateErr(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stateErr = err
}

func (s *faultyStream) blockRange(until chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rangeBlock = until
}

func (s *faultyStream) blockState(until chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stateBlock = until
}

func (s *faultyStream) rangeStarted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inRange
}

// checked is how often the positions of the subject were asked for.
func (s *faultyStream) checkCount(subject string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checksBySubject[subject]
}

// fails sets what asking for positions fails with.
func (s *faultyStream) setPositionsErr(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.positionsErr = err
}

func (s *faultyStream) Replay(subject string, pos streampos.Position) fanout.Replay {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replays++
	return s.replay(subject, pos, s.pageSize)
}

func (s *faultyStream) RecoverGap(subject string, pos streampos.Position) fanout.Replay {
	return s.replay(subject, pos, history.MaxBatch)
}

func (s *faultyStream) replay(subject string, pos streampos.Position, pageSize int) fanout.Replay {
	q := history.Query{Place: streampos.Position(pos)}
	q.Conversation, _ = status.ConversationOf(subject)
	if _, category, err := status.ParseSubject(subject); err == nil {
		q.Categories = []status.Category{category}
	}
	return &pagedReplay{s, subject, pageSize, s.reader.Replay(q)}
}

// replay reads a piece at a time.
type pagedReplay struct {
	stream   *faultyStream
	subject  string
	pageSize int
	*history.Replay
}

// replayPiece is a few statuses.
const replayPageSize = 7

func (r *pagedReplay) Next(ctx context.Context) (fanout.Page, error) {
	if err := r.stream.recordRead(); err != nil {
		return fanout.Page{}, err
	}
	if r.stream.reads != nil {
		select {
		case r.stream.reads <- r.subject:
		case <-ctx.Done():
			return fanout.Page{}, ctx.Err()
		}
	}
	b, err := r.Replay.Next(ctx, r.pageSize)
	if errors.Is(err, history.ErrAheadOfStream) {
		err = fanout.ErrAheadOfStream
	}
	return fanout.Page{Statuses: toStoredStatuses(b.Messages), Epoch: b.Epoch, UpTo: b.UpTo, Truncated: b.Truncated, Done: b.Done}, err
}

func toStoredStatuses(messages []history.Message) []fanout.StoredStatus {
	var all []fanout.StoredStatus
	for _, m := range messages {
		all = append(all, fanout.StoredStatus{Subject: m.Subject, Sequence: m.Sequence, Header: m.Header, Data: m.Data})
	}
	return all
}

// call notes a read and says whether it fails.
func (s *faultyStream) recordRead() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	return s.err
}

func (s *faultyStream) setReadErr(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// collector is a receiver that remembers.
type collector struct {
	mu     sync.Mutex
	seqs   []uint64
	texts  []string
	all    []*fanout.Message
	ended  []string
	change chan struct{}
}

func newCollector() *collector { return &collector{change: make(chan struct{}, 1)} }

func (c *collector) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	c.mu.Lock()
	c.seqs = append(c.seqs, m.Sequence)
	c.texts = append(c.texts, string(m.Data))
	c.all = append(c.all, m)
	c.mu.Unlock()
	c.wake()
}

func (c *collector) Ended(_ *fanout.Subscription, reason string) {
	c.mu.Lock()
	c.ended = append(c.ended, reason)
	c.mu.Unlock()
	c.wake()
}

func (c *collector) wake() {
	select {
	case c.change <- struct{}{}:
	default:
	}
}

// wait returns the sequences once there are n, or fails.
func (c *collector) wait(t testing.TB, description string, done func(*collector) bool) {
	t.Helper()
	deadline := time.After(testkit.WaitLimit)
	for {
		c.mu.Lock()
		ok := done(c)
		c.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-c.change:
		case <-deadline:
			c.mu.Lock()
			defer c.mu.Unlock()
			t.Fatalf("%s: not within %v; got %v, ended %q", description, testkit.WaitLimit, c.seqs, c.ended)
		}
	}
}

func (c *collector) waitFor(t testing.TB, n int) []uint64 {
	t.Helper()
	c.wait(t, fmt.Sprintf("%d statuses", n), func(c *collector) bool { return len(c.seqs) >= n })
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]uint64(nil), c.seqs...)
}

// without stores while the fan-out hears nothing of the topic.
func (r *fixture) dropLive(subject string, do func()) {
	r.t.Helper()
	if err := r.fanout.DropLive(subject, do); err != nil {
		r.t.Fatal(err)
	}
}

// replay lets a message pass that upstream did not send.
func (r *fixture) inject(m *nats.Msg) { r.fanout.Take(m.Subject, m) }

// called is how many reads there were, but for positions.
func (s *faultyStream) readCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls
}

// tried is how many replays were begun.
func (s *faultyStream) replayCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replays
}
