package recovery

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// Gap describes the statuses that must be fetched before a topic delivers anything else.
type Gap struct {
	Subject string            // a literal subject, or the topic's subject
	Last    map[string]uint64 // last sequence of each subject that may have missing statuses
	UpTo    uint64            // sequence up to which Last is complete; 0 if unknown
	After   uint64            // nothing up to this sequence is missing, even if the topic is behind it
}

// ReadPosition returns the position from which to read the gap, and whether any status is still
// missing.
func (g *Gap) ReadPosition(tracker *Tracker) (p streampos.Position, hasMissing bool) {
	p = streampos.Position{After: max(g.After, tracker.after.Load()), Seen: map[string]uint64{}}
	for subject, seq := range g.Last {
		hasMissing = hasMissing || tracker.IsMissing(subject, seq)
	}
	for subject, state := range tracker.bySubject {
		if state.accepted > p.After && (subject == g.Subject || g.Subject == tracker.subject) {
			p.Seen[subject] = state.accepted
		}
	}
	return p, hasMissing
}

// End returns the last sequence of the gap.
func (g *Gap) End() (end uint64) {
	for _, seq := range g.Last {
		end = max(end, seq)
	}
	return end
}
