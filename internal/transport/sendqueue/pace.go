package sendqueue

import (
	"context"
	"errors"
	"net"
	"time"
)

// pace keeps replays from filling a queue faster than it is read. An
// outbox has none until somebody replays. Guarded by Outbox.mu, except turn.
type pacer struct {
	waiter       chan struct{}       // holds a value while one waits for room; others wait for that
	reservations map[any]reservation // for whom room is kept
	spaceFreed   chan struct{}       // closed when there may be room; nil when nobody waits
}

// room is kept for a batch until it must have come.
type reservation struct {
	bytes   int
	expires time.Time
}

// roomTime is how long room is kept.
const reservationTTL = 50 * time.Millisecond

// Ready returns once who may send its next batch of old messages, of about so many
// bytes: when the queue is at most a quarter full, counting the batches that others
// were let send and that have not come yet. Otherwise several replays would all see
// the same room. It fails when the socket is gone or the context ends. Whoever asks
// again has sent its last batch.
func (o *Outbox) WaitForCapacity(ctx context.Context, sender any, bytes int) error {
	p := o.pacerFor(sender)
	select {
	case p.waiter <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-p.waiter }()
	for {
		spaceFreed, wait, err := o.reserve(sender, bytes)
		if err != nil || spaceFreed == nil {
			return err
		}
		timer := time.NewTimer(wait)
		select {
		case <-spaceFreed:
		case <-timer.C:
		case <-o.finished:
		case <-ctx.Done():
		}
		timer.Stop()
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// paceFor returns the outbox's pace; who has sent what it was let send.
func (o *Outbox) pacerFor(sender any) *pacer {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.pacerLocked()
	o.releaseReservationLocked(sender)
	return p
}

func (o *Outbox) pacerLocked() *pacer {
	if o.pacer == nil {
		o.pacer = &pacer{waiter: make(chan struct{}, 1), reservations: map[any]reservation{}}
	}
	return o.pacer
}

// Settle gives back the room that was kept for who.
func (o *Outbox) ReleaseReservation(sender any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pacer != nil {
		o.releaseReservationLocked(sender)
	}
}

func (o *Outbox) releaseReservationLocked(sender any) {
	delete(o.pacer.reservations, sender)
	o.signalSpaceLocked()
}

// keep keeps room for a batch of who, or returns a channel that closes when there
// may be room, and after which time to look in any case.
func (o *Outbox) reserve(sender any, bytes int) (<-chan struct{}, time.Duration, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, 0, net.ErrClosed
	}
	now := time.Now()
	wait, used := o.limits.WriteTimeout, o.queued
	for other, r := range o.pacer.reservations {
		if left := r.expires.Sub(now); left > 0 {
			wait, used = min(wait, left), used+r.bytes
		} else {
			delete(o.pacer.reservations, other)
		}
	}
	if used <= o.limits.MaxBytes/4 {
		o.pacer.reservations[sender] = reservation{bytes, now.Add(reservationTTL)}
		return nil, 0, nil
	}
	return o.spaceFreedChanLocked(), wait, nil
}

// Drained returns when the queue is empty, when nothing of it will be written any
// more, or when the context ends.
func (o *Outbox) WaitDrained(ctx context.Context) {
	for spaceFreed := o.progressChan(); spaceFreed != nil; spaceFreed = o.progressChan() {
		select {
		case <-spaceFreed:
		case <-ctx.Done():
			return
		}
	}
}

// waits returns a channel that closes when something of the queue was written; nil
// when nothing is to be.
func (o *Outbox) progressChan() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queued == 0 || o.closed {
		return nil
	}
	return o.spaceFreedChanLocked()
}

// easedChanLocked closes with easedLocked; mu is held.
func (o *Outbox) spaceFreedChanLocked() <-chan struct{} {
	p := o.pacerLocked()
	if p.spaceFreed == nil {
		p.spaceFreed = make(chan struct{})
	}
	return p.spaceFreed
}

// easedLocked wakes who waits for room; mu is held.
func (o *Outbox) signalSpaceLocked() {
	if o.pacer != nil && o.pacer.spaceFreed != nil {
		close(o.pacer.spaceFreed)
		o.pacer.spaceFreed = nil
	}
}

// HasRoom is true when Ready would return at once.
func (o *Outbox) HasCapacity() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.closed && o.queued <= o.limits.MaxBytes/4
}

// ReadyOrGone is Ready for who ends with the connection, and has nobody to tell why:
// when that is gone, it waits for its context.
func (o *Outbox) WaitForCapacityOrCancel(ctx context.Context, sender any, bytes int) error {
	err := o.WaitForCapacity(ctx, sender, bytes)
	if errors.Is(err, net.ErrClosed) {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}
