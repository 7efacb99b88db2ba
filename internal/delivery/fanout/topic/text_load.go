package topic

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/status"
)

// eventCategory is the category of the runs' events.
const eventCategory status.Category = "workflow"

// work takes the waiting items in order, and returns when the receiver has all that they have become. If it
// fails, the subscription's position stays before them.
func (t *textStage) work() {
	defer close(t.loading.Load().done)
	for {
		item, needs, hasItem := t.takeUntilLoad()
		var err error
		switch {
		case !hasItem:
			if err = t.send(0); err == nil && t.finish() {
				return
			}
		case item.message == nil:
			err = t.open(item.opening)
		default:
			cause := item.message.textForms().status
			err = t.load(cause.Run, needs, &cause)
		}
		if err != nil {
			t.fail(err)
			return
		}
	}
}

// takeUntilLoad takes waiting messages until an item needs a load, and returns that one.
func (t *textStage) takeUntilLoad() (_ waitingItem, needs livetext.Load, hasItem bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ; len(t.waiting) > 0; t.waiting = t.waiting[1:] {
		item := &t.waiting[0]
		if item.message == nil {
			t.waiting = t.waiting[1:]
			t.table.Forget()
			return *item, livetext.LoadText, true
		}
		if t.deletedUpTo > 0 && item.message.Sequence <= t.deletedUpTo {
			continue
		}
		if !item.isLoaded {
			if needs = t.needsLocked(item.message); needs != livetext.LoadNothing {
				item.isLoaded = true
				return *item, needs, true
			}
		}
		t.takeLocked(item.message)
	}
	return waitingItem{}, livetext.LoadNothing, false
}

// finish lets messages pass directly again, unless more have arrived.
func (t *textStage) finish() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiting) > 0 {
		return false
	}
	t.waiting = nil
	t.out = nil
	t.loading.Store(nil)
	return true
}

// send delivers out at the receiver's pace, until it has fewer than keptBytes. Short texts thus share a write.
func (t *textStage) send(keptBytes int) error {
	for t.hasToSend(keptBytes) {
		if err := t.receiver.Ready(t.ctx); err != nil {
			return err
		}
		t.mu.Lock()
		if len(t.out) > 0 {
			t.deliverLocked(batchLen(len(t.out), func(i int) int { return len(t.out[i].Data) }), nil)
		}
		t.mu.Unlock()
	}
	return t.ctx.Err()
}

func (t *textStage) hasToSend(keptBytes int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	bytes := 0
	for _, m := range t.out {
		bytes += len(m.Data)
	}
	return len(t.out) > 0 && bytes >= keptBytes
}

// open loads the runs that an opening selects.
func (t *textStage) open(opening livetext.Opening) error {
	ids, err := retried(t, func() ([]string, error) {
		ids, omitsEnded, err := opening.Runs(t.ctx, t.source, t.conversation())
		if omitsEnded {
			t.sub.hasOlder.Store(true)
		}
		return ids, err
	})
	if errors.Is(err, livetext.ErrUnavailable) {
		return nil
	}
	for _, id := range ids {
		if err == nil && !t.knows(id) {
			err = t.load(id, livetext.LoadText, new(livetext.Status))
		}
	}
	return err
}

func (t *textStage) knows(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.table.Knows(id)
}

// load reads a run and adds it to out. cause is the status that needs it, or the zero value.
func (t *textStage) load(id string, what livetext.Load, cause *livetext.Status) error {
	t.mu.Lock()
	deletedUpTo := t.deletedUpTo
	t.mu.Unlock()
	run, err := retried(t, func() (status.Run, error) {
		return t.source.Get(t.ctx, t.conversation(), id, what == livetext.LoadText)
	})
	if err != nil && !errors.Is(err, livetext.ErrUnavailable) {
		return err
	}
	sendsRun := t.sendsRuns()
	if sendsRun && what == livetext.LoadText && run.Parent != "" && !t.knows(run.Parent) { // a page puts a step into its parent
		if err := t.load(run.Parent, livetext.LoadText, new(livetext.Status)); err != nil {
			return err
		}
	}
	t.mu.Lock()
	switch {
	case t.deletedUpTo != deletedUpTo: // it may be a run of the deleted conversation
		sendsRun = false
		t.repeatLoadLocked()
	case err != nil:
		sendsRun = false
		t.table.TakeUnavailable(id)
	case what == livetext.LoadText:
		t.addLocked(t.table.TakeText(&run, cause, t.partSubjects(cause)))
	default:
		t.table.TakeState(&run)
	}
	if sendsRun {
		t.addRunLocked(run)
	}
	t.mu.Unlock()
	return t.send(maxBatchBytes)
}

func (t *textStage) repeatLoadLocked() {
	if len(t.waiting) > 0 {
		t.waiting[0].isLoaded = false
	}
}

// retried repeats a read after a transient error, for as long as a replay would.
func retried[T any](t *textStage, read func() (T, error)) (T, error) {
	shared := t.sub.topic.shared
	began := time.Now()
	for failures := 1; ; failures++ {
		result, err := read()
		if err == nil || errors.Is(err, livetext.ErrUnavailable) || t.ctx.Err() != nil || shared.ShouldGiveUp(began, failures) {
			return result, err
		}
		shared.Backoff(t.ctx.Done(), failures)
	}
}

// fail ends the subscription, so that its client resumes.
func (t *textStage) fail(err error) {
	topic := t.sub.topic
	if t.ctx.Err() != nil || !topic.remove(t.sub) {
		return
	}
	topic.shared.Counters.Failed.Add(1)
	topic.shared.Logger.Error("failed to load a run for a subscriber", "subject", topic.subject, "error", err)
	topic.upstream.Leave()
	t.sub.readFailed = true
	t.sub.end(fmt.Sprintf("what was stored on %q meanwhile could not be read: subscribe again and read the history", topic.subject))
}

func (t *textStage) conversation() status.ConversationID {
	c, _ := status.ConversationOf(t.sub.Subject)
	return c
}

func (t *textStage) subjectOf(category status.Category) string {
	return status.Subject(t.conversation(), category)
}

func (t *textStage) wantsCategory(category status.Category) bool {
	return t.receiver.Wants(&Message{Subject: t.subjectOf(category)})
}

func (t *textStage) sendsRuns() bool {
	return t.option == livetext.TextAndRuns && t.wantsCategory(eventCategory) && t.source.ShowsRuns(t.conversation())
}

// partSubjects gives the subscriber a part only if it gets all of its categories. Releases 0.3 and 0.9 may
// not name them.
func (t *textStage) partSubjects(cause *livetext.Status) livetext.SubjectOf {
	return func(categories []status.Category) string {
		isKnown := len(categories) > 0 && !slices.Contains(categories, "")
		switch {
		case isKnown && !slices.ContainsFunc(categories, func(c status.Category) bool { return !t.wantsCategory(c) }):
			return t.subjectOf(categories[0])
		case isKnown || !t.source.ShowsRuns(t.conversation()):
			return ""
		case cause.IsDelta():
			return cause.Subject
		case t.wantsCategory(eventCategory):
			return t.subjectOf(eventCategory)
		}
		return ""
	}
}
