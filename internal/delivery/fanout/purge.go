package fanout

import "strings"

// forgetPurged has all topics forget what they remember that share subjects with the
// filter; all topics for "". They remember nothing until the order was carried out:
// what was stored before may still be on its way.
func (s *feedSet) forgetPurged(filter string) {
	s.mu.Lock()
	var about []*feed
	for _, f := range s.feeds {
		if f.Remembers() && (filter == "" || overlap(filter, f.key.subject)) {
			s.purged[f] = false
			about = append(about, f)
		}
	}
	s.mu.Unlock()
	for _, f := range about {
		f.Forget()
	}
}

// isPurged is true when the topic must not remember anything now.
func (s *feedSet) isPurged(f *feed) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, purged := s.purged[f]
	return purged
}

// purgedBefore is the topics whose purge was there a turn ago already, when the stream
// was last asked: since then it has been carried out.
func (s *feedSet) purgedBefore() (all []*feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f, waited := range s.purged {
		if waited {
			all = append(all, f)
		}
		s.purged[f] = true
	}
	return all
}

// rememberAgain has topics remember what comes behind the stream's last sequence.
func (s *feedSet) rememberAgain(topics []*feed, last uint64) {
	for _, f := range topics {
		f.RememberAgain(last, func() bool { return s.endPurge(f) })
	}
}

// endPurge is true when the topic may remember again: it has not been purged again
// meanwhile, nor has it ended.
func (s *feedSet) endPurge(f *feed) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	waited := s.purged[f]
	if waited {
		delete(s.purged, f)
	}
	return waited && s.feeds[f.key] == f
}

// overlap is true when some subject matches both patterns.
func overlap(a, b string) bool {
	as, bs := strings.Split(a, "."), strings.Split(b, ".")
	for i := 0; ; i++ {
		switch {
		case i == len(as) || i == len(bs):
			return len(as) == len(bs)
		case as[i] == ">" || bs[i] == ">":
			return true
		case as[i] != bs[i] && as[i] != "*" && bs[i] != "*":
			return false
		}
	}
}
