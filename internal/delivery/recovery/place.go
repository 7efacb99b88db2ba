package recovery

import "github.com/statuswire/statuswire/internal/protocol/streampos"

// versionPlace is a place, and what version of the positions it is of.
type versionPlace struct {
	version uint64
	streampos.Position
}

// Place is that of all who receive from the topic. Each number in it was true when it
// was read and stays so: it does not matter that others have moved on before all were
// read. It waits for nothing, and is shared until something was handed over.
func (p *Positions) Place() streampos.Position {
	version := p.version.Load()
	if known := p.place.Load(); known != nil && known.version == version {
		return known.Position
	}
	made := &versionPlace{version: version, Position: streampos.Position{Epoch: p.epoch, After: p.after.Load()}}
	for _, at := range *p.all.Load() {
		seq := at.handed.Load()
		switch {
		case seq <= made.After:
		case p.literal: // nothing else can come
			made.After = seq
		default:
			if made.Seen == nil {
				made.Seen = map[string]uint64{}
			}
			made.Seen[at.subject] = seq
		}
	}
	p.place.Store(made)
	return made.Position
}
