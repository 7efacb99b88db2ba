package sendqueue

import (
	"context"
	"errors"
	"net"
	"time"
)

// pacer keeps replays from filling the queue faster than the client reads it. It is guarded by
// Outbox.mu, except for waiter.
type pacer struct {
	waiter       chan struct{}       // semaphore; one sender at a time waits for capacity
	reservations map[any]reservation // by sender
	spaceFreed   chan struct{}       // closed when capacity may be available; nil without waiters
	probes       probeCounts         // here, because an idle socket has no pacer
}

// reservation is queue capacity set aside for a sender's next batch.
type reservation struct {
	bytes   int
	expires time.Time
}

// reservationTTL is how long a reservation lasts.
const reservationTTL = 50 * time.Millisecond

// WaitForCapacity blocks until the queue is at most a quarter full, and then reserves capacity
// for sender's next batch of about the given size. Other senders' reservations count as queued,
// so that concurrent replays do not all claim the same space. Calling it again releases the
// previous reservation. It fails if the socket closes or ctx ends.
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

// pacerFor releases sender's previous reservation and returns the pacer.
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

// ReleaseReservation releases the capacity reserved for sender.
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

// reserve tries to reserve capacity for sender. If there is none, it returns a channel that is
// closed when there may be, and the longest time to wait before retrying.
func (o *Outbox) reserve(sender any, bytes int) (<-chan struct{}, time.Duration, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, 0, net.ErrClosed
	}
	now := time.Now()
	wait := o.limits.WriteTimeout
	used := o.queued
	for other, r := range o.pacer.reservations {
		if left := r.expires.Sub(now); left > 0 {
			wait = min(wait, left)
			used += r.bytes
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

// WaitDrained blocks until the queue is empty, the outbox is closed or ctx ends.
func (o *Outbox) WaitDrained(ctx context.Context) {
	for spaceFreed := o.progressChan(); spaceFreed != nil; spaceFreed = o.progressChan() {
		select {
		case <-spaceFreed:
		case <-ctx.Done():
			return
		}
	}
}

// progressChan returns a channel that is closed when part of the queue has been written. It
// returns nil if the queue is empty or closed.
func (o *Outbox) progressChan() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queued == 0 || o.closed {
		return nil
	}
	return o.spaceFreedChanLocked()
}

// spaceFreedChanLocked returns the channel that signalSpaceLocked closes. mu must be held.
func (o *Outbox) spaceFreedChanLocked() <-chan struct{} {
	p := o.pacerLocked()
	if p.spaceFreed == nil {
		p.spaceFreed = make(chan struct{})
	}
	return p.spaceFreed
}

// signalSpaceLocked wakes the goroutines that wait for capacity. mu must be held.
func (o *Outbox) signalSpaceLocked() {
	if o.pacer != nil && o.pacer.spaceFreed != nil {
		close(o.pacer.spaceFreed)
		o.pacer.spaceFreed = nil
	}
}

// HasCapacity reports whether the outbox is open and at most a quarter full.
func (o *Outbox) HasCapacity() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.closed && o.queued <= o.limits.MaxBytes/4
}

// WaitForCapacityOrCancel is like WaitForCapacity, but if the socket closes it waits for ctx
// and returns its error. It suits senders that are canceled with the connection and have
// nowhere to report an error.
func (o *Outbox) WaitForCapacityOrCancel(ctx context.Context, sender any, bytes int) error {
	err := o.WaitForCapacity(ctx, sender, bytes)
	if errors.Is(err, net.ErrClosed) {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}
