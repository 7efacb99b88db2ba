package limit

import (
	"slices"
	"strings"
	"time"
)

// TogetherPeriod is how long after a counted change whatever else the same connection
// changes of the same conversation belongs to it. A person who ticks a filter causes
// several SUBs and UNSUBs, a page that opens a conversation one for each category: to the
// person that is one thing.
const BatchPeriod = 250 * time.Millisecond

// MaxTogether is how many SUBs and UNSUBs one change is at most: the ten categories of a
// conversation given up, and ten others taken. Each SUB may cost the server a subscription
// of its own, so a user costs it MaxTogether times the changes that are allowed at most.
// What is asked for at once (an HTTP stream) is one change however much it is: the limit
// on categories bounds that.
const MaxBatchSize = 20

// together are the changes of one connection that were counted a moment ago, one for
// each conversation. They are few: each connection has a limit on its operations.
type batchList []batch

type batch struct {
	conversation string
	start        time.Duration // of its period: when it was counted, plus what the server has taken since
	remaining    int           // how many more SUBs and UNSUBs may belong to it
	overLimit    bool          // it was counted above the limit: no SUB belongs to it
}

// of is the change that something of the conversation may belong to; nil for none.
func (t batchList) find(at time.Duration, conversation string) *batch {
	for i := range t {
		if c := &t[i]; c.conversation == conversation && at-c.start < BatchPeriod {
			return c
		}
	}
	return nil
}

// add enters a change that is counted now. The time runs from here and not from what
// belongs to it later, so that nobody goes on for ever.
func (t *batchList) add(c batch) {
	*t = append(slices.DeleteFunc(*t, func(old batch) bool {
		return old.conversation == c.conversation || c.start-old.start >= BatchPeriod
	}), c)
}

// standStill takes the time between two moments out of what has run for each change.
func (t batchList) excludeInterval(from, until time.Duration) {
	for i := range t {
		t[i].start += until - max(from, t[i].start)
	}
}

// takesSubs is true if as many SUBs belong to the change. An UNSUB always passes, so one
// above the limit must not let SUBs pass behind it.
func (c *batch) acceptsSubs(n int) bool { return c != nil && !c.overLimit && c.remaining >= n }

// takesUnsub is true if an UNSUB belongs to the change.
func (c *batch) acceptsUnsub() bool { return c != nil && c.remaining > 0 }

// conversationOf is the second token of a subject.
func conversationOf(subject string) string {
	_, rest, _ := strings.Cut(subject, ".")
	conversation, _, _ := strings.Cut(rest, ".")
	return conversation
}
