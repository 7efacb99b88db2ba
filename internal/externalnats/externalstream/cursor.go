package externalstream

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// A cursor asks for up to maxFetches messages at once, and for about fetchBytes.
const (
	maxFetches = 64
	fetchBytes = 256 << 10
)

// cursor reads the messages of some subjects from one sequence to another. It is not safe for concurrent use.
type cursor struct {
	remote
	subjects   string
	next, last uint64
	width      int // how many sequences to ask for at once
	// known has some of the messages' sequences, in order. Without them, each message that follows other
	// subjects takes a round trip. Wrong or missing ones only cost time.
	known []uint64
}

func (c *cursor) isDone() bool { return c.next > c.last }

// read returns the next messages. There may be none at the end.
func (c *cursor) read(ctx context.Context) ([]*message, error) {
	starts := c.starts()
	found := make([]*message, len(starts))
	errs := make([]error, len(starts))
	var all sync.WaitGroup
	for i, start := range starts {
		all.Go(func() { found[i], errs[i] = c.fetch(ctx, query{Seq: start, Next: c.subjects}) })
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return c.accept(starts, found), nil
}

// starts returns the sequences from which to ask for one message each.
func (c *cursor) starts() (starts []uint64) {
	for start := c.next; start <= c.last && len(starts) < max(c.width, 1); start++ {
		starts = append(starts, start)
		if i, isKnown := slices.BinarySearch(c.known, start-1); isKnown && i+1 < len(c.known) {
			start = max(start, c.known[i+1])
		}
	}
	return starts
}

// accept moves past what was found from each start, up to the first sequence that no request has covered.
func (c *cursor) accept(starts []uint64, found []*message) (messages []*message) {
	largest := 1
	for i, m := range found {
		if starts[i] > c.next {
			break
		}
		if m == nil || m.position.seq > c.last {
			c.next = c.last + 1
			break
		}
		if m.position.seq >= c.next { // the sequences of other subjects all find the same message
			c.next = m.position.seq + 1
			messages = append(messages, m)
			largest = max(largest, len(m.Data))
		}
	}
	c.width = min(2*len(messages), maxFetches, fetchBytes/largest)
	return messages
}
