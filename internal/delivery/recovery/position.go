package recovery

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// versionedPosition is a position together with the Tracker version from which it was computed.
type versionedPosition struct {
	version uint64
	streampos.Position
}

// Position returns the position of the topic's live receivers. It does not block, and returns
// the same shared value until the next delivery. It needs no consistent snapshot, because
// sequences only increase, so each one stays valid after it is read.
func (t *Tracker) Position() streampos.Position {
	version := t.version.Load()
	if cached := t.cachedPosition.Load(); cached != nil && cached.version == version {
		return cached.Position
	}
	result := &versionedPosition{version: version, Position: streampos.Position{Epoch: t.epoch, After: t.after.Load()}}
	for _, state := range *t.all.Load() {
		seq := state.delivered.Load()
		switch {
		case seq <= result.After:
		case t.literal: // the topic has no other subjects
			result.After = seq
		default:
			if result.Seen == nil {
				result.Seen = map[string]uint64{}
			}
			result.Seen[state.subject] = seq
		}
	}
	t.cachedPosition.Store(result)
	return result.Position
}
