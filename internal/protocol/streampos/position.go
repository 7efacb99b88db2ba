// Package streampos defines a subscriber's position in the STATUS stream. History queries,
// the fan-out and checkpoints share it; checkpoint and sse each have their own encoding. It also
// has the list of starts, which decides whether a position is valid (starts.go).
package streampos

import "maps"

// Position is the point up to which a subscriber has every status. Copies share Seen, so it
// must not be modified once the Position has been passed on.
type Position struct {
	// Epoch names the start under which the sequences were read. Empty means unknown: it is not checked.
	Epoch string
	// After is the stream sequence up to which every subject is complete.
	After uint64
	// Seen holds later sequences for individual literal subjects. It may be nil.
	Seen map[string]uint64
}

// At returns the sequence up to which a literal subject is complete.
func (p Position) At(subject string) uint64 { return max(p.After, p.Seen[subject]) }

// Equal reports whether p and q have the same fields.
func (p Position) Equal(q Position) bool {
	return p.Epoch == q.Epoch && p.After == q.After && maps.Equal(p.Seen, q.Seen)
}

// Highest returns the highest sequence in p.
func (p Position) Highest() uint64 {
	highest := p.After
	for _, seq := range p.Seen {
		highest = max(highest, seq)
	}
	return highest
}

// noEpoch matches no stream.
const noEpoch = "-"

// Lower returns the position that both p and q have reached on each subject. It has the earlier of
// their epochs, whose limit it must keep. If they are of different streams, no stream accepts it.
func Lower(p, q Position) Position {
	if p.Equal(q) {
		return p
	}
	if !mayShareStream(p, q) {
		return Position{Epoch: noEpoch}
	}
	if IsEarlier(q, p) {
		p.Epoch = q.Epoch
	}
	return combine(p, q, func(a, b uint64) uint64 { return min(a, b) })
}

// mayShareStream is false for the first epochs of two streams, and if only one epoch is known.
func mayShareStream(p, q Position) bool {
	return p.Epoch == q.Epoch || p.Epoch != "" && q.Epoch != "" && (hasFields(p.Epoch) || hasFields(q.Epoch))
}

// IsEarlier reports whether the epoch of p began before that of q.
func IsEarlier(p, q Position) bool {
	return p.Epoch != q.Epoch && Began(p.Epoch).Before(Began(q.Epoch))
}

// combine returns the position whose sequence on each subject is pick of those of p and q. It has the
// epoch of p.
func combine(p, q Position, pick func(a, b uint64) uint64) Position {
	result := Position{Epoch: p.Epoch, After: pick(p.After, q.After)}
	for _, seen := range []map[string]uint64{p.Seen, q.Seen} {
		for subject := range seen {
			if at := pick(p.At(subject), q.At(subject)); at > result.After {
				if result.Seen == nil {
					result.Seen = map[string]uint64{}
				}
				result.Seen[subject] = at
			}
		}
	}
	return result
}

// Higher returns the position that at least one of p and q has reached on each subject.
// If their epochs differ, it is the later one. It treats different streams as Lower does.
func Higher(p, q Position) Position {
	switch {
	case !mayShareStream(p, q):
		return Lower(p, q)
	case IsEarlier(p, q):
		return q
	case p.Epoch != q.Epoch:
		return p
	}
	return combine(p, q, func(a, b uint64) uint64 { return max(a, b) })
}
