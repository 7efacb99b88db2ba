package fanout

import (
	"maps"
	"sync"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/status"
)

// maxLiveAhead limits how far beyond its range a changeLog records live statuses. It bounds the
// log while the stream state is unavailable.
const maxLiveAhead = 1 << 20

// changeLog records which conversations have a status in a range of the stream. It is safe for
// concurrent use, but only one goroutine may move the range.
type changeLog struct {
	mu    sync.Mutex // guards the fields below
	epoch string
	// newest holds each conversation's highest known sequence. It accounts for every status in
	// the range (from, upTo], and for those in live.
	newest     map[status.ConversationID]uint64
	from, upTo uint64
	live       sequenceSet // sequences above upTo that some topic has received
}

// sequenceSet is a sparse bitmap of sequences.
type sequenceSet map[uint64]uint64

func (s sequenceSet) add(seq uint64)      { s[seq/64] |= 1 << (seq % 64) }
func (s sequenceSet) has(seq uint64) bool { return s[seq/64]&(1<<(seq%64)) != 0 }

// Receive records the messages in the change log and passes them to the topic.
func (u *upstream) Receive(ms ...*topic.Message) {
	if u.IsResumable() && u.IsOpen() {
		u.set.changes.addLive(u.Epoch(), u.check.conversation, ms)
	}
	u.Topic.Receive(ms...)
}

// addLive records statuses of one conversation, so that they need not be read from the stream.
func (l *changeLog) addLive(epoch string, c status.ConversationID, ms []*topic.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch == "" || epoch != l.epoch {
		return
	}
	var newest uint64
	for _, m := range ms {
		if m.Sequence > l.upTo && m.Sequence-l.upTo <= maxLiveAhead {
			l.live.add(m.Sequence)
			newest = max(newest, m.Sequence)
		}
	}
	if newest > l.newest[c] {
		l.newest[c] = newest
	}
}

// addStored records statuses that were read from the stream.
func (l *changeLog) addStored(page []recovery.StoredStatus) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, st := range page {
		if c, ok := status.ConversationOf(st.Subject); ok {
			l.newest[c] = max(l.newest[c], st.Sequence)
		}
	}
}

// resume returns the end of the range, and a copy of the later sequences that are recorded. If
// the state does not continue the range, the log first restarts at the end of the stream.
func (l *changeLog) resume(state recovery.StreamState) (upTo uint64, live sequenceSet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if state.Epoch != l.epoch || state.Last < l.upTo {
		l.epoch = state.Epoch
		l.from = state.Last
		l.upTo = state.Last
		l.newest = map[status.ConversationID]uint64{}
		l.live = sequenceSet{}
	}
	return l.upTo, maps.Clone(l.live)
}

// extendTo moves the end of the range. Every status up to seq must have been recorded.
func (l *changeLog) extendTo(seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extendLocked(seq)
}

func (l *changeLog) extendLocked(seq uint64) {
	l.upTo = seq
	maps.DeleteFunc(l.live, func(word, _ uint64) bool { return word < seq/64 })
}

// skipTo starts an empty range at seq, because earlier statuses remain unknown.
func (l *changeLog) skipTo(seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.from = seq
	l.extendLocked(seq)
}

// trim drops the part of the range up to seq, and returns the end of the range.
func (l *changeLog) trim(seq uint64) (upTo uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	seq = min(seq, l.upTo)
	l.from = max(l.from, seq)
	maps.DeleteFunc(l.newest, func(_ status.ConversationID, newest uint64) bool { return newest <= seq })
	return l.upTo
}

// since reports whether the conversation is known to have a status after seq. If it is not,
// covered reports whether that rules one out up to the end of the range.
func (l *changeLog) since(c status.ConversationID, seq uint64) (changed, covered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest[c] > seq, seq >= l.from
}
