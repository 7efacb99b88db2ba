package recovery

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// Gap is what is to be fetched before anything else of the topic passes.
type Gap struct {
	Subject string            // literal, or the topic's
	Last    map[string]uint64 // the newest sequence of each subject that may be missing
	UpTo    uint64            // what Last has been read up to, 0: no more than that
}

// Place is where to read from, and false when nothing is missing any more.
func (g *Gap) ReadPosition(tracker *Tracker) (p streampos.Position, hasMissing bool) {
	p = streampos.Position{After: tracker.after.Load(), Seen: map[string]uint64{}}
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

// End is the last sequence of the gap.
func (g *Gap) End() (end uint64) {
	for _, seq := range g.Last {
		end = max(end, seq)
	}
	return end
}
