package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// maxBufferedUnderLock is the number of buffered messages that may be delivered while holding
// topic.order.
const maxBufferedUnderLock = 16

// run replays missed statuses until the topic can take over or the subscription ends.
func (c *catchUp) run() {
	defer c.cancel()
	shared := c.topic.shared
	shared.Counters.CatchingUp.Add(1)
	defer shared.Counters.CatchingUp.Add(-1)
	if c.rewind.Statuses > 0 && !c.rewindPosition() {
		return
	}
	if c.replayFromCache() {
		return
	}
	c.startBuffering()
	var replay recovery.Replay
	var failingSince time.Time // time of the first consecutive failure
	for failures := 0; !c.ended.Load(); {
		if replay == nil {
			replay = shared.Reader.Replay(c.topic.subject, c.currentPosition())
		}
		done, err := c.step(replay)
		if done {
			return
		}
		if err == nil {
			failures = 0
			continue
		}
		replay = nil
		if errors.Is(err, errOutdated) {
			failures = 0
			continue
		}
		failures++
		if failures == 1 {
			failingSince = time.Now()
		}
		switch {
		case c.stopOnError(err):
			return
		case errors.Is(err, recovery.ErrAheadOfStream) && failures >= shared.RepairAttempts:
			c.restart()
			failures = 0
		case !c.wasLive() && shared.ShouldGiveUp(failingSince, failures):
			c.fail(err)
			return
		default:
			shared.Backoff(c.ctx.Done(), failures)
		}
	}
}

// step reads and delivers one page. done is true if the receiver has caught up.
func (c *catchUp) step(replay recovery.Replay) (done bool, err error) {
	if err := c.waitReady(); err != nil {
		return false, err
	}
	var page recovery.Page
	err = c.inReadSlot(func(ctx context.Context) (err error) {
		page, err = replay.Next(ctx)
		return err
	})
	if err != nil {
		return false, err
	}
	if err := c.deliverPage(page); err != nil {
		return false, err
	}
	return c.advance(page.Done)
}

// startBuffering starts the buffering phase.
func (c *catchUp) startBuffering() {
	c.topic.order.Lock()
	defer c.topic.order.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.phase = buffering
	c.bufferedAfter = c.topic.tracker.Newest()
}

// currentPosition returns the position from which to continue reading.
func (c *catchUp) currentPosition() streampos.Position {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.positionLocked()
}

// inReadSlot waits for the user's turn, and then calls read with a timeout.
func (c *catchUp) inReadSlot(read func(context.Context) error) error {
	if c.pacer != nil {
		done, err := c.acquireReadSlot()
		if err != nil {
			return err
		}
		defer done()
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.topic.shared.ReplayTimeout)
	defer cancel()
	return read(ctx)
}

// deliverPage delivers a page in batches, paced by the receiver.
func (c *catchUp) deliverPage(page recovery.Page) error {
	c.mu.Lock()
	if page.Epoch != c.epoch {
		c.firstOwed = 0
	}
	c.epoch = page.Epoch
	if page.Truncated > c.firstOwed {
		c.truncated = page.Truncated
	}
	c.mu.Unlock()
	for rest := page.Statuses; len(rest) > 0; {
		n := batchLen(len(rest), func(i int) int { return len(rest[i].Data) })
		if err := c.waitReady(); err != nil {
			return err
		}
		c.deliverStored(rest[:n])
		rest = rest[n:]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.upTo = max(c.upTo, page.UpTo)
	c.publishPositionLocked()
	return nil
}

func (c *catchUp) deliverStored(statuses []recovery.StoredStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ms := make([]*Message, 0, len(statuses))
	for _, st := range statuses {
		if !c.isNewLocked(st.Subject, st.Sequence) {
			continue
		}
		m := replayedMessage(st, c.seen[st.Subject])
		if c.omits(m) {
			continue
		}
		m.Replayed = true
		m.Epoch = c.epoch
		m.basePosition = &c.start
		c.seen[st.Subject] = st.Sequence
		ms = append(ms, m)
	}
	c.deliverLocked(ms...)
	c.publishPositionLocked()
	c.topic.shared.Counters.Replayed.Add(uint64(len(ms)))
}

// advance moves to the next phase, if possible, after a page. last is true if the page reached
// the end of the stream.
func (c *catchUp) advance(last bool) (done bool, err error) {
	isBuffering, reached := c.state()
	if !isBuffering && last {
		c.startBuffering() // discarded statuses still have to be read; new ones are buffered
		last = false
		isBuffering, reached = c.state()
	}
	switch {
	case isBuffering && reached:
		return c.finish()
	case isBuffering && last: // the page came from a lagging replica
		return false, recovery.ErrReplicaBehind
	}
	return false, nil
}

func (c *catchUp) state() (isBuffering, reached bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.phase == buffering, c.upTo >= c.bufferedAfter
}

// finish delivers the buffered messages and starts the following phase. It returns false if the
// buffer has overflowed.
func (c *catchUp) finish() (bool, error) {
	if err := c.awaitGate(); err != nil {
		return false, err
	}
	for {
		c.mu.Lock()
		if len(c.buffered) <= maxBufferedUnderLock {
			c.mu.Unlock()
			break
		}
		n := batchLen(len(c.buffered), func(i int) int { return len(c.buffered[i].Data) })
		c.deliverBufferedLocked(n)
		c.mu.Unlock()
		if err := c.waitReady(); err != nil {
			return false, err
		}
	}
	c.topic.order.Lock()
	defer c.topic.order.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase != buffering {
		return false, nil
	}
	c.deliverBufferedLocked(len(c.buffered))
	c.reportEndLocked()
	c.phase = following
	c.buffered = nil
	if c.tryGoLiveLocked() {
		// The topic has caught up with this receiver, so its other receivers have too.
		c.topic.markCompleteLocked(c.upTo)
	}
	return true, nil
}

// reportEndLocked is called at the end of the replay. It reports a truncation that no status has carried,
// if the receiver is a GapReceiver.
func (c *catchUp) reportEndLocked() {
	if c.sub.text != nil {
		c.sub.text.caughtUp(c.truncated != 0)
	}
	if to, ok := c.receiver.(GapReceiver); ok && c.truncated != 0 && !c.ended.Load() {
		to.Gap(c.truncated)
		c.truncated = 0
		c.publishPositionLocked()
	}
}

// deliverBufferedLocked delivers the first n buffered messages.
func (c *catchUp) deliverBufferedLocked(n int) {
	ms := make([]*Message, 0, n)
	for _, m := range c.buffered[:n] {
		c.bufferedBytes -= len(m.Data)
		if c.isNewLocked(m.Subject, m.Sequence) {
			c.seen[m.Subject] = m.Sequence
			ms = append(ms, m)
		}
	}
	c.buffered = c.buffered[n:]
	c.deliverLocked(ms...)
	c.publishPositionLocked()
}

// pacerError wraps an error from Pacer.Ready.
type pacerError struct{ error }

// stopOnError reports whether the replay must stop, because the subscription has ended or err
// came from the Pacer. In the second case it ends the subscription.
func (c *catchUp) stopOnError(err error) bool {
	if c.ctx.Err() != nil {
		return true
	}
	var pacerErr *pacerError
	if !errors.As(err, &pacerErr) {
		return false
	}
	c.endSubscription(pacerErr.Error())
	return true
}

func (c *catchUp) waitReady() error {
	if c.pacer == nil {
		return cmp.Or(c.awaitGate(), c.ctx.Err())
	}
	if err := c.pacer.Ready(c.ctx); err != nil {
		return &pacerError{err}
	}
	return c.awaitGate()
}

// restart resets the position to the start of the stream, because it belonged to another
// instance of the stream.
func (c *catchUp) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch = ""
	c.startAfter = 0
	c.upTo = 0
	c.deletedUpTo = 0
	clear(c.seen)
	c.truncated = 1
}

func (c *catchUp) fail(err error) {
	shared := c.topic.shared
	shared.Counters.Failed.Add(1)
	shared.Logger.Error("failed to replay missed statuses", "subject", c.topic.subject, "error", err)
	c.sub.readFailed = true
	c.endSubscription(fmt.Sprintf("what was stored on %q meanwhile could not be read: subscribe again and read the history", c.topic.subject))
}

// endSubscription removes the subscription from the topic and notifies its receiver.
func (c *catchUp) endSubscription(reason string) {
	if !c.topic.remove(c.sub) {
		return
	}
	c.topic.upstream.Leave()
	c.sub.end(reason)
}
