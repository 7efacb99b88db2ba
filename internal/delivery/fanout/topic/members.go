package topic

// Add makes s a member, from now on. It is false when the topic is retired.
func (t *Topic) Add(s *Subscription) bool {
	s.topic = t
	s.start, s.hasStart = t.Position() // before the first message can come
	return t.add(s)
}

// Recipient is a member and its receiver, side by side: who delivers to a thousand
// finds them in a row, and none of the subscriptions in the cache.
type Recipient struct {
	receiver      Receiver
	batchReceiver BatchReceiver // the receiver, nil when it is none
	subscription  *Subscription
}

// Offer hands m to one member of a queue group, and is false when it does not take it.
func (r Recipient) Offer(m *Message) bool {
	if q, ok := r.receiver.(QueueReceiver); ok {
		return q.Offer(m, r.subscription)
	}
	r.Deliver(m)
	return true
}

// Deliver hands m to the member.
func (r Recipient) Deliver(m *Message) { r.receiver.Deliver(m, r.subscription) }

// Recipients are the members as of now; the slice is not changed afterwards.
func (t *Topic) Recipients() []Recipient { return t.currentMembers().recipients }

// audience is the members of a topic at one time. It does not change.
type memberSnapshot struct {
	recipients []Recipient
	live       int // those among them who are not catching up
}

// add is false when the topic is retired.
func (t *Topic) add(s *Subscription) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.retired {
		return false
	}
	s.index, s.isMember = len(t.members), true
	t.members = append(t.members, s)
	t.snapshot = nil
	return true
}

// remove is false when s was no member any more.
func (t *Topic) remove(s *Subscription) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !s.isMember {
		return false
	}
	s.isMember = false
	s.stop()
	last := len(t.members) - 1
	t.members[s.index] = t.members[last]
	t.members[s.index].index = s.index
	t.members[last] = nil
	t.members = t.members[:last]
	t.snapshot = nil
	return true
}

// clear takes all members out and returns them.
func (t *Topic) clear() []*Subscription {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.members
	for _, s := range all {
		s.isMember = false
		s.stop()
	}
	t.members, t.snapshot = nil, nil
	return all
}

// current returns the members as of now; it is not changed afterwards.
func (t *Topic) currentMembers() *memberSnapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.snapshot == nil {
		t.snapshot = &memberSnapshot{recipients: make([]Recipient, len(t.members))}
		for i, s := range t.members {
			if c := s.catchUp.Load(); c != nil {
				t.snapshot.recipients[i] = Recipient{receiver: c, subscription: s}
				continue
			}
			to := s.receiver
			if f := s.filter.Load(); f != nil {
				to = f
			}
			batchReceiver, _ := to.(BatchReceiver)
			t.snapshot.recipients[i] = Recipient{to, batchReceiver, s}
			t.snapshot.live++
		}
	}
	return t.snapshot
}

// goLive has messages go straight to the receiver of s from the next one on.
func (t *Topic) goLive(s *Subscription) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.catchUp.Store(nil)
	t.snapshot = nil
}
