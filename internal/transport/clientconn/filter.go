package clientconn

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/status"
)

// filters are the filters that a connection has set for its subscriptions.
type filters struct {
	all       *fanout.Filter           // nil if not set
	bySubject map[string]fanout.Filter // overrides all
}

// of returns the filter for a subscription to the subject, and false if none was set.
func (f *filters) of(subject string) (fanout.Filter, bool) {
	if f == nil {
		return fanout.Filter{}, false
	}
	if own, ok := f.bySubject[subject]; ok || f.all == nil {
		return own, ok
	}
	return *f.all, true
}

// SetFilter applies a filter to the present and later subscriptions to exactly this subject.
// An empty subject means all subscriptions, and replaces the filters of single subjects. Call
// it from the connection's goroutine. The error is for the client.
func (b *Browser) SetFilter(subject string, f fanout.Filter) error {
	changed, err := b.rememberFilter(subject, f)
	for _, sub := range changed {
		sub.upstream.SetFilter(f) // delivers, so mu must not be held
	}
	return err
}

func (b *Browser) rememberFilter(subject string, f fanout.Filter) (changed []*Subscription, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.filters == nil {
		b.filters = &filters{bySubject: map[string]fanout.Filter{}}
	}
	if subject == "" {
		b.filters.all = &f
		clear(b.filters.bySubject)
	} else if err := b.rememberSubjectLocked(subject, f); err != nil {
		return nil, err
	}
	var subjects []string
	for _, sub := range b.subs {
		if sub.resumable() && sub.upstream != nil && (subject == "" || sub.subject == subject) {
			sub.filter = &f
			changed, subjects = append(changed, sub), append(subjects, sub.subject)
		}
	}
	b.markLocked(subjects...)
	return changed, nil
}

// maxFilteredSubjects bounds the per-subject filters that are kept without a subscription.
const maxFilteredSubjects = 256

func (b *Browser) rememberSubjectLocked(subject string, f fanout.Filter) error {
	if !isStatusSubject(subject) {
		return fmt.Errorf("subject is %s: it must be status.<conversation>.<category> or status.<conversation>.*", status.Quote(subject))
	}
	set := b.filters.bySubject
	if _, known := set[subject]; !known && len(set) >= maxFilteredSubjects+len(b.subs) {
		return fmt.Errorf("this connection has options for %d subjects: send options without a subject to reset them", len(set))
	}
	set[subject] = f
	return nil
}

func isStatusSubject(subject string) bool {
	if _, _, err := status.ParseSubject(subject); err == nil {
		return true
	}
	c, ok := status.ConversationOf(subject)
	return ok && subject == status.ConversationSubjects(c)
}

// chooseFilter gives a new subscription the connection's filter, or else the one that it had
// before a reconnect: NATS clients resubscribe before the application can set it again.
func (b *Browser) chooseFilter(sub *Subscription, before fanout.Filter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f, set := b.filters.of(sub.subject)
	if !set {
		f = before
	}
	if f != (fanout.Filter{}) {
		chosen := f // allocates only if there is a filter
		sub.filter = &chosen
	}
}

// Filter implements fanout.FilteredReceiver. Call it from the connection's goroutine, or with
// Browser.mu held.
func (sub *Subscription) Filter() fanout.Filter {
	if sub.filter == nil {
		return fanout.Filter{}
	}
	return *sub.filter
}

// Skip implements fanout.FilteredReceiver. It requests an acknowledgement, so that a
// resumed connection starts after the skipped status.
func (sub *Subscription) Skip(m *fanout.Message) {
	sub.keepGap(m)
	sub.browser.out.SetFresh()
}
