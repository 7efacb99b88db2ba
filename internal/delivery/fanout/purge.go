package fanout

import "strings"

// forgetPurged has all topics forget what they remember that share subjects with the
// filter; all topics for "". They remember nothing until the order was carried out:
// what was stored before may still be on its way.
func (s *upstreamSet) suspendCaches(filter string) {
	s.mu.Lock()
	var affected []*upstream
	for _, f := range s.upstreams {
		if f.HasCache() && (filter == "" || subjectsOverlap(filter, f.key.subject)) {
			s.purged[f] = false
			affected = append(affected, f)
		}
	}
	s.mu.Unlock()
	for _, f := range affected {
		f.SuspendCache()
	}
}

// isPurged is true when the topic must not remember anything now.
func (s *upstreamSet) isPurged(f *upstream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, purged := s.purged[f]
	return purged
}

// purgedBefore is the topics whose purge was there a turn ago already, when the stream
// was last asked: since then it has been carried out.
func (s *upstreamSet) agePurges() (all []*upstream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f, aged := range s.purged {
		if aged {
			all = append(all, f)
		}
		s.purged[f] = true
	}
	return all
}

// rememberAgain has topics remember what comes behind the stream's last sequence.
func (s *upstreamSet) resumeCaches(topics []*upstream, last uint64) {
	for _, f := range topics {
		f.ResumeCache(last, func() bool { return s.endPurge(f) })
	}
}

// endPurge is true when the topic may remember again: it has not been purged again
// meanwhile, nor has it ended.
func (s *upstreamSet) endPurge(f *upstream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	aged := s.purged[f]
	if aged {
		delete(s.purged, f)
	}
	return aged && s.upstreams[f.key] == f
}

// overlap is true when some subject matches both patterns.
func subjectsOverlap(a, b string) bool {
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
