package topic

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/statusheader"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// rewindPosition moves the position back by c.rewind, before anything is delivered. It returns
// false if the subscription has ended.
func (c *catchUp) rewindPosition() bool {
	shared := c.topic.shared
	var failingSince time.Time
	for failures := 1; ; failures++ {
		start, err := c.searchStart()
		if failures == 1 {
			failingSince = time.Now()
		}
		switch {
		case err == nil:
			c.startAt(start)
			return true
		case c.stopOnError(err):
			return false
		case errors.Is(err, recovery.ErrAheadOfStream): // the replay reports the reset, and sends everything
			return true
		case shared.ShouldGiveUp(failingSince, failures):
			c.fail(err)
			return false
		}
		shared.Backoff(c.ctx.Done(), failures)
	}
}

func (c *catchUp) searchStart() (streampos.Position, error) {
	search := c.topic.shared.Reader.Search(c.topic.subject, c.start, c.rewind)
	for done := false; !done; {
		err := c.inReadSlot(func(ctx context.Context) (err error) {
			done, err = search.Seek(ctx)
			return err
		})
		if err != nil {
			return streampos.Position{}, err
		}
	}
	c.sub.hasOlder.Store(search.HasOlder())
	return search.Start(), nil
}

func (c *catchUp) startAt(start streampos.Position) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start = start
	c.startAfter = start.After
	c.upTo = start.After
	clear(c.seen)
	c.publishPositionLocked()
}

// omits reports whether m is a delta that the rewind leaves out.
func (c *catchUp) omits(m *Message) bool {
	return c.rewind.WithoutDeltas && m.Sequence <= c.sub.start.Highest() && statusheader.IsDelta(m.Header, m.Data)
}
