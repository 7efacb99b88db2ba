package topic

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// TextReceiver is a Receiver that may ask for text=live. It then gets messages of every Kind.
type TextReceiver interface {
	FilteredReceiver
	BatchReceiver
	Pacer
	// LiveText is read once, when the subscription starts. Unless the option is off, the subscription must be
	// to all statuses of one conversation, and in no queue group.
	LiveText() (livetext.Option, livetext.Source)
	// Wants reports whether Deliver would pass m on. It must not block.
	Wants(m *Message) bool
}

// textStage stands between the filter and the receiver, and applies package livetext.
//
//	gate ─▶ filter ─▶ textStage ─▶ receiver
//	 ▲                    │
//	 └─ closed while ─────┴─ a goroutine loads runs (text_load.go)
//
// While it loads, only the rest of one batch waits here. The closed gate keeps later statuses in a catchUp,
// or in the stream. The subscription's position stays before all that is not delivered yet.
type textStage struct {
	FilteredReceiver // the receiver, for the methods that need no change

	sub      *Subscription
	receiver TextReceiver
	option   livetext.Option
	source   livetext.Source
	access   Gate // the receiver's own gate; may be nil
	ctx      context.Context
	stop     context.CancelFunc // called when the subscription ends

	loading atomic.Pointer[loading] // nil while messages pass directly; written under mu

	mu          sync.Mutex // guards the fields below; held during delivery
	table       livetext.Table
	hasBegun    bool
	hasHistory  bool
	waiting     []waitingItem
	out         []*Message // ready for the receiver
	deletedUpTo uint64
}

// loading is one period in which the stage's goroutine runs.
type loading struct {
	position  streampos.Position // before everything that waits
	isOpening bool               // the subscription has just begun, so no position says what it lacks
	done      chan struct{}
}

// waitingItem is a message or an opening.
type waitingItem struct {
	message  *Message
	opening  livetext.Opening
	isLoaded bool // what the message needs was loaded
}

// installText returns the receiver for the filter: the stage if the subscriber has asked for it, or else to.
func (s *Subscription) installText(to FilteredReceiver) FilteredReceiver {
	receiver, ok := to.(TextReceiver)
	if !ok {
		return to
	}
	option, source := receiver.LiveText()
	if option == livetext.Off {
		return to
	}
	s.text = &textStage{FilteredReceiver: to, sub: s, receiver: receiver, option: option, source: source, access: s.gate}
	s.gate = s.text
	return s.text
}

// Pass implements Gate.
func (t *textStage) Pass() bool {
	return t.loading.Load() == nil && (t.access == nil || t.access.Pass())
}

// Await implements Gate.
func (t *textStage) Await(ctx context.Context) error {
	if err := t.awaitLoads(ctx); err != nil || t.access == nil {
		return err
	}
	return t.access.Await(ctx)
}

func (t *textStage) awaitLoads(ctx context.Context) error {
	current := t.loading.Load()
	if current == nil {
		return nil
	}
	select {
	case <-current.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Deliver implements Receiver.
func (t *textStage) Deliver(m *Message, _ *Subscription) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.acceptLocked(m)
	t.flushLocked(nil)
}

// DeliverBatch implements BatchReceiver.
func (t *textStage) DeliverBatch(batch *Batch, _ *Subscription) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range batch.Messages {
		t.acceptLocked(m)
	}
	t.flushLocked(batch)
}

// Skip implements FilteredReceiver.
func (t *textStage) Skip(m *Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.openIfDueLocked(m, m.hasGap())
	t.receiver.Skip(m)
}

// Deleted implements Receiver.
func (t *textStage) Deleted(upTo uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.deletedUpTo = upTo
	t.table.Forget()
	t.out = slices.DeleteFunc(t.out, func(m *Message) bool { return m.Sequence <= upTo })
	t.receiver.Deleted(upTo)
}

// caughtUp is called when no status precedes the live ones any more.
func (t *textStage) caughtUp(hasGap bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.openIfDueLocked(nil, hasGap)
}

// openIfDueLocked queues an opening before the first status and after a gap. next may be nil.
func (t *textStage) openIfDueLocked(next *Message, hasGap bool) {
	if t.hasBegun && !hasGap {
		return
	}
	getsEvents := t.wantsCategory(eventCategory)
	lacksRuns := t.hasHistory && (!t.sub.HasOlder() || !getsEvents)
	opening := livetext.Opening{WithEnded: hasGap || lacksRuns}
	if next != nil && getsEvents {
		opening.Before = storedAt(next.Header)
	}
	t.table.CompleteAfter = t.sub.start.Highest()
	t.waitLocked(waitingItem{opening: opening})
	t.hasBegun = true
}

func (t *textStage) acceptLocked(m *Message) {
	hasGap := m.hasGap()
	t.openIfDueLocked(m, hasGap)
	if hasGap {
		t.receiver.Skip(m) // reports the gap before what is loaded because of it
	}
	if t.loading.Load() == nil && t.needsLocked(m) == livetext.LoadNothing {
		t.takeLocked(m)
		return
	}
	t.waitLocked(waitingItem{message: m.privateCopy()})
}

func (t *textStage) needsLocked(m *Message) livetext.Load {
	st := &m.textForms().status
	if st.Run == "" || !st.IsEvent() && !t.receiver.Wants(m) {
		return livetext.LoadNothing
	}
	needs := t.table.Needs(st, m.Replayed)
	if needs == livetext.LoadState && !t.sendsRuns() {
		return livetext.LoadNothing
	}
	return needs
}

// takeLocked adds what is sent for m to out.
func (t *textStage) takeLocked(m *Message) {
	forms := m.textForms()
	if forms.status.IsEvent() {
		t.addLocked(t.table.TakeEvent(&forms.status))
	}
	switch {
	case !t.receiver.Wants(m):
	case !forms.status.IsDelta():
		t.out = append(t.out, forms.asStatus(m))
		return
	default:
		if piece, isSent := t.table.TakeDelta(&forms.status, m.Replayed); isSent {
			t.out = append(t.out, forms.asText(m, piece))
			return
		}
	}
	m.Decline()
	t.receiver.Skip(forms.asStatus(m))
}

// waitLocked queues an item, and starts the goroutine if none runs.
func (t *textStage) waitLocked(item waitingItem) {
	t.waiting = append(t.waiting, item)
	if t.loading.Load() != nil {
		return
	}
	t.flushLocked(nil) // these may refer to the topic's state
	position, _ := t.sub.Place()
	t.loading.Store(&loading{position: position, isOpening: !t.hasBegun, done: make(chan struct{})})
	t.sub.topic.shared.Go(t.work) // if the fan-out has stopped, so has the subscription
}

// flushLocked delivers out, unless the goroutine does that. from is the batch that it was made of, or nil.
func (t *textStage) flushLocked(from *Batch) {
	if t.loading.Load() == nil {
		t.deliverLocked(len(t.out), from)
	}
}

// deliverLocked delivers the first n messages of out.
func (t *textStage) deliverLocked(n int, from *Batch) {
	ms := t.out[:n]
	declined := countDeclined(ms)
	switch {
	case n == 0 || t.ctx.Err() != nil:
	case n == 1:
		t.receiver.Deliver(ms[0], t.sub)
	default:
		t.receiver.DeliverBatch(from.asText(ms), t.sub)
	}
	if countDeclined(ms) != declined { // the receiver has changed its categories since Wants
		t.table.Forget()
	}
	t.out = slices.Delete(t.out, 0, n)
}

func countDeclined(ms []*Message) (sum int) {
	for _, m := range ms {
		sum += m.declined
	}
	return sum
}
