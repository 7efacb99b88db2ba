package clientconn

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/status"
)

// filters holds the delivery filters that a client has set for its subscriptions.
type filters struct {
	all       *fanout.Filter           // nil if not set
	bySubject map[string]fanout.Filter // takes precedence over all
}

// forSubject returns the filter for a subscription to the subject, and whether one was set.
func (f *filters) forSubject(subject string) (fanout.Filter, bool) {
	if f == nil {
		return fanout.Filter{}, false
	}
	if own, ok := f.bySubject[subject]; ok || f.all == nil {
		return own, ok
	}
	return *f.all, true
}

// SetFilter applies a filter to current and future subscriptions to exactly this subject. An
// empty subject means all subscriptions, and clears the per-subject filters. Call it from the
// session's goroutine. The error is meant for the client.
func (s *Session) SetFilter(subject string, f fanout.Filter) error {
	changed, err := s.storeFilter(subject, f)
	for _, sub := range changed {
		sub.upstream.SetFilter(f) // may deliver, so mu must not be held
	}
	return err
}

func (s *Session) storeFilter(subject string, f fanout.Filter) (changed []*Subscription, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filters == nil {
		s.filters = &filters{bySubject: map[string]fanout.Filter{}}
	}
	if subject == "" {
		s.filters.all = &f
		clear(s.filters.bySubject)
	} else if err := s.storeSubjectFilterLocked(subject, f); err != nil {
		return nil, err
	}
	var subjects []string
	for _, sub := range s.subs {
		if sub.resumable() && sub.upstream != nil && (subject == "" || sub.subject == subject) {
			sub.filter = &f
			changed = append(changed, sub)
			subjects = append(subjects, sub.subject)
		}
	}
	s.checkpointLocked(subjects...)
	return changed, nil
}

// maxFilteredSubjects bounds the per-subject filters that are kept without a subscription.
const maxFilteredSubjects = 256

func (s *Session) storeSubjectFilterLocked(subject string, f fanout.Filter) error {
	if !isStatusSubject(subject) {
		return fmt.Errorf("subject is %s: it must be status.<conversation>.<category> or status.<conversation>.*", status.Quote(subject))
	}
	set := s.filters.bySubject
	if _, known := set[subject]; !known && len(set) >= maxFilteredSubjects+len(s.subs) {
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

// chooseFilter gives a new subscription the connection's filter, or else the filter it had
// before a reconnect. NATS clients resubscribe before the application can set the filter again.
func (s *Session) chooseFilter(sub *Subscription, previous fanout.Filter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, set := s.filters.forSubject(sub.subject)
	if !set {
		f = previous
	}
	if f != (fanout.Filter{}) {
		chosen := f // allocates only if there is a filter
		sub.filter = &chosen
	}
}

// Filter implements fanout.FilteredReceiver. Call it from the session's goroutine, or with
// Session.mu held.
func (sub *Subscription) Filter() fanout.Filter {
	if sub.filter == nil {
		return fanout.Filter{}
	}
	return *sub.filter
}

// Skip implements fanout.FilteredReceiver. It requests an acknowledgement, so that a
// resumed connection starts after the skipped status.
func (sub *Subscription) Skip(m *fanout.Message) {
	sub.saveGap(m)
	sub.session.out.SetUnacked()
}
