package fanout

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

// suspendCaches clears the replay caches of the topics that overlap filter, or of all topics if
// filter is empty. Caching stays off until the deletion has completed, because statuses stored
// before it may still be in flight. A topic without a cache is marked too, for the statuses behind its gates.
func (s *upstreamSet) suspendCaches(filter string) {
	s.mu.Lock()
	var affected []*upstream
	for _, f := range s.upstreams {
		if status.CarriesStatuses(f.key.subject) && (filter == "" || subjectsOverlap(filter, f.key.subject)) {
			s.purged[f] = false
			affected = append(affected, f)
		}
	}
	s.mu.Unlock()
	for _, f := range affected {
		f.SuspendCache()
	}
}

// isPurged reports whether caching is suspended for the topic.
func (s *upstreamSet) isPurged(f *upstream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, purged := s.purged[f]
	return purged
}

// agePurges returns the upstreams whose caching was already suspended at the previous call, so
// that their deletion has completed by now. It marks the others for the next call.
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

// resumeCaches resumes caching for statuses after last, the stream's last sequence.
func (s *upstreamSet) resumeCaches(topics []*upstream, last uint64) {
	for _, f := range topics {
		f.ResumeCache(last, func() bool { return s.endPurge(f) })
	}
}

// endPurge reports whether the topic may resume caching: it has been neither purged again nor
// closed in the meantime.
func (s *upstreamSet) endPurge(f *upstream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	aged := s.purged[f]
	if aged {
		delete(s.purged, f)
	}
	return aged && s.upstreams[f.key] == f
}

// subjectsOverlap reports whether some subject matches both patterns.
func subjectsOverlap(a, b string) bool {
	as := strings.Split(a, ".")
	bs := strings.Split(b, ".")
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
