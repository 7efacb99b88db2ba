package topic

// Add adds s as a member that receives new messages. It returns false if the topic is retired.
func (t *Topic) Add(s *Subscription) bool {
	s.topic = t
	s.start, s.hasStart = t.Position() // read before the first message can arrive
	if !t.add(s) {
		return false
	}
	if s.text != nil {
		s.text.caughtUp(false)
	}
	return true
}

// Recipient stores a subscription next to its receiver, so that delivering to thousands of
// members scans contiguous memory without loading each Subscription.
type Recipient struct {
	receiver      Receiver
	batchReceiver BatchReceiver // receiver, if it implements BatchReceiver
	subscription  *Subscription
}

// Offer offers m to a member of a queue group and reports whether it was accepted.
func (r Recipient) Offer(m *Message) bool {
	if q, ok := r.receiver.(QueueReceiver); ok {
		return q.Offer(m, r.subscription)
	}
	r.Deliver(m)
	return true
}

// Deliver delivers m to the member.
func (r Recipient) Deliver(m *Message) { r.receiver.Deliver(m, r.subscription) }

// Recipients returns an immutable snapshot of the members.
func (t *Topic) Recipients() []Recipient { return t.currentMembers().recipients }

// memberSnapshot is an immutable list of a topic's members.
type memberSnapshot struct {
	recipients []Recipient
	live       int // number of recipients that are not catching up
}

// add adds s to the members. It returns false if the topic is retired.
func (t *Topic) add(s *Subscription) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.retired {
		return false
	}
	s.installGate()
	s.known = t.lastDeletion()
	s.index = len(t.members)
	s.isMember = true
	t.members = append(t.members, s)
	t.snapshot = nil
	return true
}

// remove removes s from the members. It returns false if s was not a member.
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

// clear removes and returns all members.
func (t *Topic) clear() []*Subscription {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.members
	for _, s := range all {
		s.isMember = false
		s.stop()
	}
	t.members = nil
	t.snapshot = nil
	return all
}

// currentMembers returns the member snapshot, rebuilding it if the members have changed.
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
			to := s.firstStage()
			batchReceiver, _ := to.(BatchReceiver)
			t.snapshot.recipients[i] = Recipient{to, batchReceiver, s}
			t.snapshot.live++
		}
	}
	return t.snapshot
}

// goLive makes later messages go directly to the receiver of s.
func (t *Topic) goLive(s *Subscription) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.catchUp.Store(nil)
	t.snapshot = nil
}
