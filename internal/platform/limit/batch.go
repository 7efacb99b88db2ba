package limit

import (
	"slices"
	"strings"
	"time"
)

// BatchPeriod is how long after a counted change further SUBs and UNSUBs of the same connection
// and conversation belong to that change. One user action, such as toggling a filter or opening
// a conversation, causes several of them.
const BatchPeriod = 250 * time.Millisecond

// MaxBatchSize is the maximum number of SUBs and UNSUBs in one change: enough to replace a
// conversation's ten categories with ten others. Each SUB may need an upstream subscription, so
// a user's cost is at most MaxBatchSize times the change limit. Subjects requested in one call
// (an SSE stream) are always one change; the category limit bounds their number.
const MaxBatchSize = 20

// batchList holds a connection's recently counted changes, one per conversation. The operation
// rate limit keeps it short.
type batchList []batch

type batch struct {
	conversation string
	start        time.Duration // when it was counted, plus any excluded busy time
	remaining    int           // SUBs and UNSUBs that can still join
	overLimit    bool          // counted above the limit, so no SUB may join
}

// find returns the conversation's open batch, or nil.
func (l batchList) find(at time.Duration, conversation string) *batch {
	for i := range l {
		if c := &l[i]; c.conversation == conversation && at-c.start < BatchPeriod {
			return c
		}
	}
	return nil
}

// add starts a batch. Later operations do not extend its period, so a batch cannot stay open
// forever.
func (l *batchList) add(c batch) {
	*l = append(slices.DeleteFunc(*l, func(old batch) bool {
		return old.conversation == c.conversation || c.start-old.start >= BatchPeriod
	}), c)
}

// excludeInterval removes the time between from and until from the age of each batch.
func (l batchList) excludeInterval(from, until time.Duration) {
	for i := range l {
		l[i].start += until - max(from, l[i].start)
	}
}

// acceptsSubs reports whether n more SUBs can join the batch. UNSUBs are always allowed, so a
// batch that one started above the limit must not admit SUBs.
func (b *batch) acceptsSubs(n int) bool { return b != nil && !b.overLimit && b.remaining >= n }

// acceptsUnsub reports whether an UNSUB can join the batch.
func (b *batch) acceptsUnsub() bool { return b != nil && b.remaining > 0 }

// conversationOf returns the second token of a subject.
func conversationOf(subject string) string {
	_, rest, _ := strings.Cut(subject, ".")
	conversation, _, _ := strings.Cut(rest, ".")
	return conversation
}
