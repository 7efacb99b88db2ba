package phoenix

import (
	"context"
	"slices"
	"strconv"
	"sync"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// statusFeed delivers a channel's statuses. It subscribes to the whole conversation and filters
// by category, so that statuses are in stream order and one event id resumes all categories.
type statusFeed struct {
	// The fields used on delivery come first, for cache locality.
	mu         sync.Mutex  // guards categories, buffering, atStart, buffered and final
	categories []*category // empty once frozen
	buffering  bool        // the join reply has not been written yet
	atStart    bool        // it has not resumed, and has yet to write a status
	format     format
	joinRef    ref
	out        *sendqueue.Outbox
	buffered   []delivery
	marked     cursor.Stored       // the status with the mark, without its data; zero if there is none
	final      *streampos.Position // set by freeze

	channel *channel
	filter  fanout.Filter
	text    livetext.Option
	source  livetext.Source
	gate    fanout.Gate
	start   cursor.Start // cleared by flush
	up      *fanout.Subscription
	// released is closed by release. It is nil unless the feed began on hold.
	released chan struct{}
}

// delivery holds encoded frames. to is nil if they contain only a gap or deleted event.
type delivery struct {
	to     *clientconn.Subscription
	frames []byte
	low    bool
}

func (f *statusFeed) set(categories []*category) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.final == nil {
		f.categories = categories
	}
}

// position returns the position of a client that has read everything written so far.
func (f *statusFeed) position() streampos.Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.positionLocked()
}

func (f *statusFeed) positionLocked() streampos.Position {
	switch {
	case f.final != nil:
		return *f.final
	case f.buffering:
		return f.start.OpeningID(f.up, f.wantsLocked).Position(f.channel.conversation)
	}
	// The fan-out counts a status only after all its receivers have got it.
	p, _ := f.up.Place()
	for _, c := range f.categories {
		advance(&p, c.sub.Subject(), c.epoch, c.sequence)
	}
	return p
}

// freeze fixes the position: nothing is written after it returns.
func (f *statusFeed) freeze() {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.positionLocked()
	f.final = &p
	f.categories = nil
	f.buffered = nil
}

func (f *statusFeed) recordWrittenLocked(m *fanout.Message) {
	for _, c := range f.categories {
		if c.sub.Subject() == m.Subject && !m.IsLoaded() {
			c.epoch = m.Epoch
			c.sequence = m.Sequence
			return
		}
	}
}

// stop ends the feed: nothing is written after it returns.
func (f *statusFeed) stop() {
	f.freeze()
	f.up.Unsubscribe()
}

// subLocked returns the subscription that receives statuses on the subject, or nil.
func (f *statusFeed) subLocked(subject string) *clientconn.Subscription {
	for _, c := range f.categories {
		if c.sub.Subject() == subject && c.sub.MayReceive(subject) {
			return c.sub
		}
	}
	return nil
}

// receiverLocked is subLocked for one status.
func (f *statusFeed) receiverLocked(m *fanout.Message) *clientconn.Subscription {
	if m.Replayed && slices.ContainsFunc(f.categories, func(c *category) bool { return c.startsAfter(m) }) {
		return nil
	}
	return f.subLocked(m.Subject)
}

func (c *category) startsAfter(m *fanout.Message) bool {
	return m.Sequence <= c.replaysAfter && m.Subject == c.sub.Subject()
}

func (f *statusFeed) wantsLocked(subject string) bool { return f.subLocked(subject) != nil }

// openingID returns the event id that resumes before the feed's first status.
func (f *statusFeed) openingID() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return string(f.start.OpeningID(f.up, f.wantsLocked).Append(nil))
}

// flush writes the snapshot and the statuses that were buffered before the reply.
func (f *statusFeed) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.buffering = false
	for i, st := range f.start.Snapshot(f.wantsLocked, f.filter) {
		f.writeLocked(delivery{to: f.subLocked(st.Subject), frames: f.format.status(st, i == 0).append(nil, f.joinRef)})
		if i == 0 {
			f.noteMarkedLocked(st)
		}
	}
	for _, d := range f.buffered {
		f.writeLocked(d)
	}
	f.start = cursor.Start{}
	f.buffered = nil
}

// release starts the deliveries of a feed that is on hold.
func (f *statusFeed) release() {
	if f.isOnHold() {
		f.flush()
		close(f.released)
	}
}

func (f *statusFeed) isOnHold() bool {
	select {
	case <-f.released:
		return false
	default:
		return f.released != nil
	}
}

func (f *statusFeed) writeLocked(d delivery) {
	switch {
	case len(d.frames) == 0:
	case f.buffering:
		f.buffered = append(f.buffered, d)
	case d.to == nil:
		f.out.SetUnacked()
		f.out.Put(d.frames)
	default:
		f.out.Deliver(d.to.Tally(), d.frames, d.low)
	}
}

// Deliver implements fanout.Receiver.
func (f *statusFeed) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.deliverLocked(m)
}

func (f *statusFeed) deliverLocked(m *fanout.Message) {
	sub := f.receiverLocked(m)
	if sub == nil {
		m.Decline()
		f.skipLocked(m)
		return
	}
	if f.atStart && m.Kind == fanout.KindStatus && len(f.start.Snapshot(f.wantsLocked, f.filter)) == 0 {
		f.noteMarkedLocked(storedOf(m))
		frames := f.format.gapBefore(m).append(nil, f.joinRef)
		f.writeLocked(delivery{to: sub, frames: f.format.status(storedOf(m), true).append(frames, f.joinRef)})
		f.recordWrittenLocked(m)
		return
	}
	low := m.Low && len(clientconn.GapBefore(m)) == 0 // never drop a gap notice
	f.writeLocked(delivery{sub, m.Encoded(string(f.joinRef), uint8(f.format), encodeStatus), low})
	f.recordWrittenLocked(m)
}

// A page may have expected to resume a channel that the server does not know any more. As with ?history=,
// the first status of a channel that has not resumed is therefore marked (ADR 0053).

func (f *statusFeed) noteMarkedLocked(st cursor.Stored) {
	f.atStart = false
	f.marked = cursor.Stored{ID: st.ID, Subject: st.Subject}
}

// owesMark reports whether a client at the position has yet to receive the mark.
func (f *statusFeed) owesMark(p streampos.Position) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	marked := f.marked.ID.Position(f.channel.conversation)
	if p.Epoch != marked.Epoch {
		return f.atStart || streampos.IsEarlier(p, marked)
	}
	return f.atStart || p.At(f.marked.Subject) < marked.At(f.marked.Subject)
}

// DeliverBatch uses a single write if the channel wants every status of the batch.
func (f *statusFeed) DeliverBatch(r *fanout.Batch, _ *fanout.Subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.buffering && !f.atStart && f.writeRunLocked(r) {
		return
	}
	for _, m := range r.Messages {
		f.deliverLocked(m)
	}
}

func (f *statusFeed) writeRunLocked(r *fanout.Batch) bool {
	first := f.subLocked(r.Messages[0].Subject)
	firstCount := 0
	for _, m := range r.Messages {
		switch f.receiverLocked(m) {
		case nil:
			return false
		case first:
			firstCount++
		}
	}
	if !f.out.DeliverBatch(first.Tally(), firstCount, r.Encoded(string(f.joinRef), uint8(f.format), encodeStatus)) {
		return false
	}
	for _, m := range r.Messages {
		f.recordWrittenLocked(m)
	}
	if firstCount < len(r.Messages) {
		for _, m := range r.Messages {
			if sub := f.subLocked(m.Subject); sub != nil && sub != first {
				f.out.Count(sub.Tally())
			}
		}
	}
	return true
}

// LiveText implements fanout.TextReceiver.
func (f *statusFeed) LiveText() (livetext.Option, livetext.Source) { return f.text, f.source }

// Wants implements fanout.TextReceiver.
func (f *statusFeed) Wants(m *fanout.Message) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.receiverLocked(m) != nil
}

// Gate implements fanout.GatedReceiver.
func (f *statusFeed) Gate() fanout.Gate { return f.gate }

// Filter implements fanout.FilteredReceiver.
func (f *statusFeed) Filter() fanout.Filter { return f.filter }

// Scope implements fanout.FilteredReceiver.
func (f *statusFeed) Scope() *runscope.Scope { return f.channel.socket.RunScope() }

// Skip implements fanout.FilteredReceiver: a gap before the status is still reported.
func (f *statusFeed) Skip(m *fanout.Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.skipLocked(m)
}

func (f *statusFeed) skipLocked(m *fanout.Message) {
	if len(f.categories) > 0 {
		f.writeLocked(delivery{frames: f.format.gapBefore(m).append(nil, f.joinRef)})
	}
}

// Gap implements fanout.GapReceiver.
func (f *statusFeed) Gap(first uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.categories) > 0 {
		f.writeLocked(delivery{frames: f.format.gap(f.channel.conversation, strconv.FormatUint(first, 10)).append(nil, f.joinRef)})
	}
}

// Deleted implements fanout.Receiver.
func (f *statusFeed) Deleted(upTo uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.categories) > 0 {
		f.writeLocked(delivery{frames: f.format.deleted(f.channel.conversation, upTo).append(nil, f.joinRef)})
	}
}

// HasRoom implements fanout.Pacer.
func (f *statusFeed) HasRoom() bool { return !f.isOnHold() && f.out.HasCapacity() }

// Ready implements fanout.Pacer.
func (f *statusFeed) Ready(ctx context.Context) error {
	if f.released != nil {
		select {
		case <-f.released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r := &f.channel.socket.resumption
	if err := r.window.Wait(ctx, r.admitReplay); err != nil {
		return err
	}
	return f.out.WaitForCapacityOrCancel(ctx, f, fanout.MaxPacedBytes)
}

// User implements fanout.Pacer.
func (f *statusFeed) User() status.UserID { return f.channel.socket.Grant().User }

// Ended implements fanout.Receiver. The client rejoins after phx_error.
func (f *statusFeed) Ended(*fanout.Subscription, string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.categories) > 0 {
		go f.channel.end(eventError) // end unsubscribes, and the fan-out may hold its locks here
	}
}

// The fan-out asks a receiver for these interfaces.
var (
	_ fanout.BatchReceiver    = (*statusFeed)(nil)
	_ fanout.FilteredReceiver = (*statusFeed)(nil)
	_ fanout.GapReceiver      = (*statusFeed)(nil)
	_ fanout.GatedReceiver    = (*statusFeed)(nil)
	_ fanout.Pacer            = (*statusFeed)(nil)
	_ fanout.TextReceiver     = (*statusFeed)(nil)
)
