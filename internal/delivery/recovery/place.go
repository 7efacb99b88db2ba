package recovery

// Place says how far somebody has all statuses. It is not changed once it is
// handed out.
type Place struct {
	// Epoch names the life of the stream that the place is of; "": it is not known.
	Epoch string
	// After is a stream sequence up to which everything is known.
	After uint64
	// Seen has later positions of single literal subjects; nil for none.
	Seen map[string]uint64
}

// Highest is the highest position that the place names.
func (p Place) Highest() uint64 {
	highest := p.After
	for _, seq := range p.Seen {
		highest = max(highest, seq)
	}
	return highest
}

// versionPlace is a place, and what version of the positions it is of.
type versionPlace struct {
	version uint64
	Place
}

// Place is that of all who receive from the topic. Each number in it was true when it
// was read and stays so: it does not matter that others have moved on before all were
// read. It waits for nothing, and is shared until something was handed over.
func (p *Positions) Place() Place {
	version := p.version.Load()
	if known := p.place.Load(); known != nil && known.version == version {
		return known.Place
	}
	made := &versionPlace{version: version, Place: Place{Epoch: p.epoch, After: p.after.Load()}}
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
	return made.Place
}
