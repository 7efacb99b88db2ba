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
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a fan-out on a real server, with connections for storing and purging statuses.
type fixture struct {
	t      testing.TB
	fanout *fanout.Fanout
	stream *faultyStream
	ingest *nats.Conn
	live   *nats.Conn
	admin  *nats.Conn
	// operator connects over TCP in the operators' account.
	operator    func() *nats.Conn
	newReadConn func() *nats.Conn
}

func newFixture(t testing.TB, opts fanout.Options) *fixture {
	t.Helper()
	return newFixtureWithConfig(t, opts)
}

// newFixtureWithConfig is like newFixture, but edits nats.conf. replacements holds pairs of old
// and new text.
func newFixtureWithConfig(t testing.TB, opts fanout.Options, replacements ...string) *fixture {
	t.Helper()
	return newFixtureWithRetention(t, opts, streams.Retention{}, replacements...)
}

// newFixtureWithRetention is like newFixtureWithConfig, with limits for the stream.
func newFixtureWithRetention(t testing.TB, opts fanout.Options, retention streams.Retention, replacements ...string) *fixture {
	t.Helper()
	dir := t.TempDir()
	set, err := keys.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	// Allow the tests to publish leader election advisories.
	purge := `publish: { allow: ["$JS.API.STREAM.PURGE.STATUS"`
	conf := strings.Replace(string(statuswire.DefaultNATSConfig()), purge, purge+`, "$JS.EVENT.>"`, 1)
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(conf, pair[0]) {
			t.Fatalf("nats.conf has no %s", pair[0])
		}
		conf = strings.Replace(conf, pair[0], pair[1], 1)
	}
	e, err := engine.New(engine.Options{Config: []byte(conf), StoreDir: dir, Listen: "127.0.0.1:0", Keys: set, Retention: retention})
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
		opts.Patience = time.Millisecond // so that only RepairAttempts limits retries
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

// store stores a status and waits for the acknowledgement.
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

// purgeBelow removes the statuses below seq, as retention does.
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

// flush waits until the server has registered every subscription.
func (r *fixture) flush() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
	defer cancel()
	if err := r.fanout.Flush(ctx); err != nil {
		r.t.Fatal(err)
	}
}

// faultyStream wraps the real history reader with fault injection and counters.
type faultyStream struct {
	fanout.StreamReader // serves Search; see useSearches

	reader    *history.Reader
	checkGate sync.RWMutex // read-locked by LastSequences
	mu        sync.Mutex
	err       error
	calls     int
	replays   int
	pageSize  int

	reads chan string // if set, receives the subject before each page is read

	epoch          string // if set, overrides the stream's epoch
	unknownEpoch   bool
	created        time.Time // reported as the stream's creation time
	laggingReplies int       // upcoming LastSequences calls that see an empty stream
	// onPositions, if set, is called by LastSequences.
	onPositions func()

	positionsErr              error         // returned by LastSequences
	stateErr                  error         // returned by State and Range
	rangeBlock, stateBlock    chan struct{} // if set, Range and State wait for these
	rangeErr                  error         // returned by Range
	scanned                   int           // statuses returned by Range
	inRange                   bool          // Range has been called
	queries                   int           // calls of LastSequences, State and Range
	checksBySubject           map[string]int
	concurrent, maxConcurrent int // concurrent calls of LastSequences
}

// withChecksBlocked blocks LastSequences while do runs.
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

// lag makes the next n calls of LastSequences reply like an empty replica.
func (s *faultyStream) lag(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.laggingReplies = n
}

// State implements fanout.StreamReader.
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
	return fanout.StreamState{Epoch: state.Epoch, First: state.First, Last: state.Last, PerSubject: state.PerSubject, Created: s.created}, err
}

// Range implements fanout.StreamReader.
func (s *faultyStream) Range(ctx context.Context, from uint64, limit int) ([]fanout.StoredStatus, error) {
	s.mu.Lock()
	s.queries++
	s.inRange = true
	err, held := errors.Join(s.stateErr, s.rangeErr), s.rangeBlock
	s.mu.Unlock()
	if held != nil {
		<-held
	}
	if err != nil {
		return nil, err
	}
	messages, err := s.reader.RangeN(ctx, from, limit)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scanned += len(messages)
	return toStoredStatuses(messages), err
}

// queryCount returns the number of calls of LastSequences, State and Range.
func (s *faultyStream) queryCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queries
}

// setStateErr sets the error that State and Range return.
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

// checkCount returns how often the subject's last sequences were queried.
func (s *faultyStream) checkCount(subject string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checksBySubject[subject]
}

// setPositionsErr sets the error that LastSequences returns.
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

// pagedReplay is a replay with a configurable page size.
type pagedReplay struct {
	stream   *faultyStream
	subject  string
	pageSize int
	*history.Replay
}

// replayPageSize is small, so that replays take several pages.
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

// recordRead counts a page read and returns the injected error, if any.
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

// collector is a receiver that records what it gets.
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

func (c *collector) Deleted(uint64) {}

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

// wait blocks until done returns true, and fails the test on timeout.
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

// dropLive discards the topic's live messages while do runs.
func (r *fixture) dropLive(subject string, do func()) {
	r.t.Helper()
	if err := r.fanout.DropLive(subject, do); err != nil {
		r.t.Fatal(err)
	}
}

// inject passes a message to its topic, bypassing the server.
func (r *fixture) inject(m *nats.Msg) { r.fanout.Take(m.Subject, m) }

// readCount returns the number of page reads.
func (s *faultyStream) readCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls
}

// replayCount returns the number of replays started.
func (s *faultyStream) replayCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replays
}
