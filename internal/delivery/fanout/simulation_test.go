package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// These tests check two guarantees under random faults. On each subject, a receiver gets every
// status after its position exactly once and in order, except for those removed by retention,
// of which it is notified. And a receiver has received everything that its position covers.
//
// The stream is a slice, and republished messages arrive when the test says so, or never. The
// fan-out and its goroutines are real.

var (
	simSubjects = []string{"status.c1.engine", "status.c1.tool", "status.c1.info"}
	simPatterns = []string{"status.c1.engine", "status.c1.*"}
)

// simCacheConfigs covers a replay cache that holds no, one, a few or all statuses, with and
// without idle topics. One status takes about 300 bytes.
var simCacheConfigs = []struct {
	keep            time.Duration
	bytes, statuses int
}{
	{0, -1, 0}, {never, -1, 0},
	{0, 1 << 20, 0}, {never, 1 << 20, 0},
	{never, 1 << 20, 1}, {never, 1 << 20, 5}, {never, 300, 0}, {never, 1000, 0}, {0, 1000, 3},
}

// fakeStream is an in-memory stream with injectable read faults.
type fakeStream struct {
	fanout.StreamReader // nil: these tests rewind nothing

	mu                 sync.Mutex
	all                []fanout.StoredStatus // the sequence is the index plus one
	first              uint64                // first retained sequence
	failing            int                   // number of upcoming reads that fail
	lagging            int                   // number of upcoming reads served by a lagging replica
	lag                int                   // number of statuses that the replica lacks
	storeAfterNextRead string                // subject of a status to store and lose after the next LastSequences
}

var errStreamDown = errors.New("the stream is away")

// store stores a status and returns its republished form.
func (s *fakeStream) store(subject string) *nats.Msg {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.storeLocked(subject)
}

func (s *fakeStream) storeLocked(subject string) *nats.Msg {
	seq := uint64(len(s.all) + 1)
	var prev uint64
	for _, st := range s.all {
		if st.Subject == subject && st.Sequence >= s.first {
			prev = st.Sequence
		}
	}
	s.all = append(s.all, fanout.StoredStatus{Subject: subject, Sequence: seq, Data: []byte(strconv.FormatUint(seq, 10))})
	m := nats.NewMsg(subject)
	m.Data = s.all[seq-1].Data
	m.Header["Nats-Sequence"] = []string{strconv.FormatUint(seq, 10)}
	m.Header["Nats-Last-Sequence"] = []string{strconv.FormatUint(prev, 10)}
	return m
}

func (s *fakeStream) last() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint64(len(s.all))
}

// visible returns the statuses that the next read sees. mu must be held.
func (s *fakeStream) visible() ([]fanout.StoredStatus, error) {
	switch {
	case s.failing > 0:
		s.failing--
		return nil, errStreamDown
	case s.lagging > 0:
		s.lagging--
		return s.all[:max(0, len(s.all)-s.lag)], nil
	}
	return s.all, nil
}

func (s *fakeStream) State(context.Context) (fanout.StreamState, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fanout.StreamState{First: s.first, Last: uint64(len(s.all))}, nil
}

func (s *fakeStream) Range(_ context.Context, from uint64, limit int) ([]fanout.StoredStatus, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.visible()
	from = max(from, s.first)
	all = all[min(from-1, uint64(len(all))):]
	return slices.Clone(all[:min(limit, len(all))]), err
}

func (s *fakeStream) LastSequences(_ context.Context, subjects ...string) (map[string]uint64, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.visible()
	last := map[string]uint64{}
	for _, st := range all {
		if st.Sequence >= s.first && slices.ContainsFunc(subjects, func(p string) bool { return natsproto.Matches(p, st.Subject) }) {
			last[st.Subject] = st.Sequence
		}
	}
	if s.storeAfterNextRead != "" {
		s.storeLocked(s.storeAfterNextRead)
		s.storeAfterNextRead = ""
	}
	return last, uint64(len(all)), err
}

func (s *fakeStream) Replay(subject string, pos streampos.Position) fanout.Replay {
	seen := map[string]uint64{}
	maps.Copy(seen, pos.Seen)
	return &fakeReplay{s, subject, pos.After, seen, pos.After, 0}
}

func (s *fakeStream) RecoverGap(subject string, pos streampos.Position) fanout.Replay {
	return s.Replay(subject, pos)
}

type fakeReplay struct {
	*fakeStream
	subject string
	after   uint64
	seen    map[string]uint64
	reached uint64
	end     uint64 // 0 until the next read sets it
}

func (r *fakeReplay) Next(context.Context) (fanout.Page, error) {
	const pageSize = 4
	s := r.fakeStream
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.visible()
	if err != nil {
		return fanout.Page{}, err
	}
	highest := max(r.after, r.reached)
	lowest := highest
	for _, subject := range simSubjects {
		if natsproto.Matches(r.subject, subject) {
			highest = max(highest, r.seen[subject])
			lowest = min(lowest, max(r.reached, r.seen[subject]))
		}
	}
	if highest > uint64(len(all)) {
		return fanout.Page{}, fanout.ErrAheadOfStream
	}
	var p fanout.Page
	if lowest+1 < s.first {
		p.Truncated = s.first
		r.reached = max(r.reached, s.first-1)
	}
	if r.end == 0 {
		r.end = uint64(len(all))
	}
	for r.reached < min(r.end, uint64(len(all))) && len(p.Statuses) < pageSize {
		st := all[r.reached]
		r.reached++
		if natsproto.Matches(r.subject, st.Subject) && st.Sequence > max(r.after, r.seen[st.Subject]) {
			p.Statuses = append(p.Statuses, st)
		}
	}
	p.UpTo = r.reached
	p.Done = r.reached >= r.end
	if p.Done {
		r.end = 0
	}
	return p, nil
}

// simReceiver records what it receives and what it is expected to receive.
type simReceiver struct {
	pattern     string
	sub         *fanout.Subscription
	start       streampos.Position // every status after this position must arrive
	strictStart bool               // no earlier status may arrive

	mu     sync.Mutex
	got    []delivery
	ended  []string
	gate   chan struct{} // closed while the receiver is ready
	paused bool
}

type delivery struct {
	subject   string
	seq       uint64
	truncated uint64
}

func newSimReceiver(pattern string, start streampos.Position) *simReceiver {
	return &simReceiver{pattern: pattern, start: start, gate: make(chan struct{}), paused: true}
}

func (w *simReceiver) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := m.Header.Get("Nats-Sequence"); got != strconv.FormatUint(m.Sequence, 10) || string(m.Data) != got {
		panic(fmt.Sprintf("message %d says %q and has %q", m.Sequence, got, m.Data))
	}
	truncated, _ := strconv.ParseUint(m.Header.Get(status.HeaderTruncated), 10, 64)
	w.got = append(w.got, delivery{m.Subject, m.Sequence, truncated})
}

func (w *simReceiver) Deleted(uint64) {}

func (w *simReceiver) Ended(_ *fanout.Subscription, reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = append(w.ended, reason)
}

func (w *simReceiver) Ready(ctx context.Context) error {
	w.mu.Lock()
	gate := w.gate
	w.mu.Unlock()
	select {
	case <-gate:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *simReceiver) User() status.UserID { return "alice" }

func (w *simReceiver) HasRoom() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.paused
}

// togglePause pauses or resumes the receiver.
func (w *simReceiver) togglePause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.paused {
		close(w.gate)
	} else {
		w.gate = make(chan struct{})
	}
	w.paused = !w.paused
}

func (w *simReceiver) received() []delivery {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.got)
}

// has reports whether the receiver has received the sequence.
func (w *simReceiver) has(seq uint64) bool {
	return slices.ContainsFunc(w.received(), func(r delivery) bool { return r.seq == seq })
}

func sequenceAt(p streampos.Position, subject string) uint64 { return max(p.After, p.Seen[subject]) }

// simulation is one execution of a test program.
type simulation struct {
	t            *testing.T
	stream       *fakeStream
	fanout       *fanout.Fanout
	connected    []*simReceiver
	disconnected []*simReceiver
	inFlight     map[string][]inFlightMsg // by pattern
	log          []string
}

// inFlightMsg is a republished message that has not reached its topic yet.
type inFlightMsg struct {
	topic *fanout.Upstream
	msg   *nats.Msg
}

// runSimulation executes the program, followed by extraSteps.
func runSimulation(t *testing.T, nc *nats.Conn, program []byte, extraSteps ...func(*simulation)) {
	l := &simulation{t: t, stream: &fakeStream{first: 1}, inFlight: map[string][]inFlightMsg{}}
	opts := fanout.Options{
		Shards: 1, MaxHeld: 6, MaxWaiting: 6, RepairAttempts: 200, RetryWait: 20 * time.Microsecond, CheckEvery: never,
	}
	if len(program) > 0 {
		config := simCacheConfigs[int(program[0])%len(simCacheConfigs)]
		opts.Keep, opts.TailBytes, opts.MaxTail = config.keep, config.bytes, config.statuses
		l.logf("%+v", config)
		program = program[1:]
	}
	l.fanout = fanout.New(nc, l.stream, opts)
	if err := l.fanout.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := l.fanout.Stop(context.Background()); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			for _, line := range l.log {
				t.Log(line)
			}
		}
	}()
	for len(program) >= 2 && !t.Failed() {
		l.step(program[0], program[1])
		program = program[2:]
	}
	for _, do := range extraSteps {
		do(l)
	}
	l.finish()
}

func (l *simulation) logf(format string, args ...any) {
	l.log = append(l.log, fmt.Sprintf(format, args...))
}

// step executes one instruction.
func (l *simulation) step(op, arg byte) {
	pattern := simPatterns[int(arg)%len(simPatterns)]
	switch op % 16 {
	case 0, 1, 2, 3:
		l.publish(simSubjects[int(arg)%len(simSubjects)])
	case 4, 5, 6:
		l.deliverInFlight(pattern, 1+int(arg)/64)
	case 7:
		l.dropInFlight(pattern)
	case 8:
		l.subscribe(pattern)
	case 9:
		l.subscribeFromPast(pattern, arg)
	case 10:
		l.reconnect(arg)
	case 11:
		l.pick(arg, func(w *simReceiver) { w.togglePause(); l.logf("gate of %s closed: %v", w.pattern, w.paused) })
	case 12:
		l.applyRetention(arg)
	case 13:
		l.injectReadFaults(arg)
	case 14:
		l.fanout.CheckAll()
		l.logf("check")
	case 15:
		l.pick(arg, l.verifyPosition)
		time.Sleep(time.Duration(arg) * time.Microsecond) // let other goroutines run
	}
}

func (l *simulation) publish(subject string) {
	m := l.stream.store(subject)
	l.logf("store %s %s", m.Header.Get("Nats-Sequence"), subject)
	for _, pattern := range simPatterns {
		if t := l.fanout.Topic(pattern); t != nil && natsproto.Matches(pattern, subject) {
			l.inFlight[pattern] = append(l.inFlight[pattern], inFlightMsg{t, m})
		}
	}
}

// deliverInFlight delivers the next n messages in flight for the pattern.
func (l *simulation) deliverInFlight(pattern string, n int) {
	var ms []*nats.Msg
	current := l.fanout.Topic(pattern)
	for range n {
		if len(l.inFlight[pattern]) == 0 {
			break
		}
		next := l.inFlight[pattern][0]
		l.inFlight[pattern] = l.inFlight[pattern][1:]
		if next.topic == current {
			ms = append(ms, next.msg)
		}
	}
	if len(ms) > 0 {
		l.logf("arrive %s: %d from %s", pattern, len(ms), ms[0].Header.Get("Nats-Sequence"))
		fanout.Inject(current, ms...)
	}
}

func (l *simulation) dropInFlight(pattern string) {
	if q := l.inFlight[pattern]; len(q) > 0 {
		l.logf("lose %s: %s", pattern, q[0].msg.Header.Get("Nats-Sequence"))
		l.inFlight[pattern] = q[1:]
	}
}

func (l *simulation) addReceiver(w *simReceiver, s *fanout.Subscription, err error) {
	if err != nil {
		l.t.Fatal(err)
	}
	w.sub = s
	l.connected = append(l.connected, w)
}

// subscribe adds a receiver for new statuses only.
func (l *simulation) subscribe(pattern string) {
	w := newSimReceiver(pattern, streampos.Position{})
	s, err := l.fanout.Subscribe(l.t.Context(), pattern, "", "1", w)
	w.start.After = l.stream.last()
	l.logf("subscribe %s after %d", pattern, w.start.After)
	l.addReceiver(w, s, err)
}

// subscribeFromPast adds a receiver that resumes from an earlier position.
func (l *simulation) subscribeFromPast(pattern string, arg byte) {
	last := l.stream.last()
	p := streampos.Position{After: last * uint64(arg) / 255}
	for _, subject := range simSubjects {
		if natsproto.Matches(pattern, subject) && arg%3 == 0 {
			if seq := l.newest(subject, p.After+uint64(arg)%8); seq > p.After {
				if p.Seen == nil {
					p.Seen = map[string]uint64{}
				}
				p.Seen[subject] = seq
			}
		}
	}
	if arg%5 == 0 { // store a status while the topic opens
		l.stream.mu.Lock()
		l.stream.storeAfterNextRead = simSubjects[int(arg)%len(simSubjects)]
		l.stream.mu.Unlock()
	}
	l.subscribeAfter(pattern, p)
}

func (l *simulation) subscribeAfter(pattern string, p streampos.Position) {
	w := newSimReceiver(pattern, p)
	w.strictStart = true
	s, err := l.fanout.SubscribeAfter(l.t.Context(), pattern, "1", w, p)
	l.logf("come back to %s after %v", pattern, p)
	l.addReceiver(w, s, err)
}

// newest returns the subject's highest sequence up to upTo.
func (l *simulation) newest(subject string, upTo uint64) (newest uint64) {
	l.stream.mu.Lock()
	defer l.stream.mu.Unlock()
	for _, st := range l.stream.all {
		if st.Subject == subject && st.Sequence <= upTo {
			newest = st.Sequence
		}
	}
	return newest
}

// reconnect disconnects a receiver and, for an even arg, resumes from its position.
func (l *simulation) reconnect(arg byte) {
	l.pick(arg, func(w *simReceiver) {
		p, ok := l.fanout.Place(w.sub)
		l.verifyPosition(w)
		l.fanout.Unsubscribe(w.sub)
		l.connected = slices.DeleteFunc(l.connected, func(other *simReceiver) bool { return other == w })
		l.disconnected = append(l.disconnected, w)
		l.logf("cut %s at %v", w.pattern, p)
		if ok && arg%2 == 0 {
			l.subscribeAfter(w.pattern, p)
		}
	})
}

func (l *simulation) pick(arg byte, do func(*simReceiver)) {
	if len(l.connected) > 0 {
		do(l.connected[int(arg)%len(l.connected)])
	}
}

// applyRetention drops the oldest statuses, except those that an open topic may not have
// delivered yet. Real retention is much longer than the time needed to detect a loss.
func (l *simulation) applyRetention(arg byte) {
	first := l.stream.last() - min(l.stream.last(), uint64(arg)%16)
	for _, pattern := range simPatterns {
		if t := l.fanout.Topic(pattern); t != nil {
			at, _ := t.Position()
			first = min(first, at.After+1)
		}
	}
	l.stream.mu.Lock()
	defer l.stream.mu.Unlock()
	l.stream.first = max(l.stream.first, first)
	l.logf("retained from %d", l.stream.first)
}

func (l *simulation) injectReadFaults(arg byte) {
	l.stream.mu.Lock()
	defer l.stream.mu.Unlock()
	if arg%2 == 0 {
		l.stream.failing = int(arg) / 32
	} else {
		l.stream.lagging, l.stream.lag = int(arg)/32, int(arg)%8
	}
	l.logf("%d reads fail, %d lag by %d", l.stream.failing, l.stream.lagging, l.stream.lag)
}

// verifyPosition checks that the receiver has received everything that its position covers.
func (l *simulation) verifyPosition(w *simReceiver) {
	p, ok := l.fanout.Place(w.sub)
	if !ok {
		return
	}
	for _, m := range l.missing(w, func(st fanout.StoredStatus) bool { return st.Sequence <= sequenceAt(p, st.Subject) }) {
		l.t.Errorf("position %v of a receiver that started at %v covers %d, which it has not received; got %v", p, w.start, m.Sequence, w.received())
	}
}

// missing returns the claimed statuses that the receiver has neither received nor had reported
// as truncated.
func (l *simulation) missing(w *simReceiver, claimed func(fanout.StoredStatus) bool) []fanout.StoredStatus {
	got := w.received()
	received := map[uint64]bool{}
	var truncated uint64
	for _, r := range got {
		received[r.seq] = true
		truncated = max(truncated, r.truncated)
	}
	l.stream.mu.Lock()
	defer l.stream.mu.Unlock()
	var missing []fanout.StoredStatus
	for _, st := range l.stream.all {
		purged := st.Sequence < l.stream.first && st.Sequence < truncated
		if natsproto.Matches(w.pattern, st.Subject) && st.Sequence > sequenceAt(w.start, st.Subject) && claimed(st) && !received[st.Sequence] && !purged {
			missing = append(missing, st)
		}
	}
	return missing
}

// finish clears all faults, delivers the remaining messages and verifies every receiver.
func (l *simulation) finish() {
	for _, w := range l.connected {
		if w.paused {
			w.togglePause()
		}
	}
	l.stream.mu.Lock()
	l.stream.failing, l.stream.lagging, l.stream.storeAfterNextRead = 0, 0, ""
	l.stream.mu.Unlock()
	var last []uint64
	for i, subject := range simSubjects {
		l.publish(subject)
		last = append(last, l.stream.last())
		if i == 0 {
			l.dropInFlight(simPatterns[0]) // only a check can find this loss
		}
	}
	for _, pattern := range simPatterns {
		l.deliverInFlight(pattern, len(l.inFlight[pattern]))
	}
	for _, w := range l.connected {
		for i, subject := range simSubjects {
			if natsproto.Matches(w.pattern, subject) {
				testkit.Eventually(l.t, fmt.Sprintf("the last of %s for one on %s; it has %v", subject, w.pattern, w.received()), func() bool {
					l.fanout.CheckAll()
					return w.has(last[i])
				})
			}
		}
	}
	for _, w := range l.connected {
		l.verifyPosition(w)
		for _, m := range l.missing(w, func(fanout.StoredStatus) bool { return true }) {
			l.t.Errorf("receiver on %s that started at %v never got %d on %s; got %v", w.pattern, w.start, m.Sequence, m.Subject, w.received())
		}
	}
	for _, w := range append(l.connected, l.disconnected...) {
		if len(w.ended) > 0 {
			l.t.Errorf("subscription to %s ended: %v", w.pattern, w.ended)
		}
		at := map[string]uint64{}
		for _, r := range w.received() {
			if w.strictStart && r.seq <= sequenceAt(w.start, r.subject) {
				l.t.Errorf("receiver on %s that started at %v got earlier status %d on %s", w.pattern, w.start, r.seq, r.subject)
			}
			if r.seq <= at[r.subject] || !natsproto.Matches(w.pattern, r.subject) {
				l.t.Errorf("receiver on %s got %d on %s after %d: %v", w.pattern, r.seq, r.subject, at[r.subject], w.received())
			}
			at[r.subject] = r.seq
		}
	}
}

// A resuming subscriber may be ahead of the topic, through its position or its replay. If
// several batches of statuses that it already has then arrive together, the topic accepts all
// of them before it sends the first.
func TestSubscriberAheadOfTopicGetsNoDuplicatesAcrossBatches(t *testing.T) {
	t.Parallel()
	const pattern, statuses = "status.c1.*", 3 * topic.MaxBatch
	runSimulation(t, newFixture(t, fanout.Options{}).live, []byte{0}, func(l *simulation) {
		l.subscribe(pattern)
		for range statuses {
			l.publish("status.c1.tool")
		}
		l.subscribeAfter(pattern, streampos.Position{Seen: map[string]uint64{"status.c1.tool": statuses - 1}})
		resumed := l.connected[1]
		resumed.togglePause()
		caughtUp := make(chan struct{})
		resumed.sub.WhenCaughtUp(func() { close(caughtUp) })
		<-caughtUp
		l.deliverInFlight(pattern, statuses)
		if !resumed.sub.Live() {
			t.Error("subscription is not live although the topic has caught up")
		}
	})
}

func FuzzDeliveryIsExactlyOnceInOrder(f *testing.F) {
	r := newFixture(f, fanout.Options{})
	f.Add([]byte{3, 8, 0, 0, 0, 4, 0, 9, 0, 0, 1, 7, 1, 0, 2, 4, 1, 14, 0})
	f.Add([]byte{7, 0, 0, 0, 1, 0, 2, 9, 0, 11, 0, 12, 200, 0, 0, 4, 255, 10, 0})
	f.Fuzz(func(t *testing.T, program []byte) { runSimulation(t, r.live, program[:min(len(program), 600)]) })
}
