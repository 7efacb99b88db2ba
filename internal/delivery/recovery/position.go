package recovery

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// versionPlace is a place, and what version of the positions it is of.
type versionedPosition struct {
	version uint64
	streampos.Position
}

// Place is that of all who receive from the topic. Each number in it was true when it
// was read and stays so: it does not matter that others have moved on before all were
// read. It waits for nothing, and is shared until something was handed over.
func (p *Tracker) Position() streampos.Position {
	version := p.version.Load()
	if cached := p.cachedPosition.Load(); cached != nil && cached.version == version {
		return cached.Position
	}
	result := &versionedPosition{version: version, Position: streampos.Position{Epoch: p.epoch, After: p.after.Load()}}
	for _, state := range *p.all.Load() {
		seq := state.delivered.Load()
		switch {
		case seq <= result.After:
		case p.literal: // nothing else can come
			result.After = seq
		default:
			if result.Seen == nil {
				result.Seen = map[string]uint64{}
			}
			result.Seen[state.subject] = seq
		}
	}
	p.cachedPosition.Store(result)
	return result.Position
}
