package peers

import (
	"maps"
	"slices"
	"time"
)

// contacts returns the names for helloMessage.Contacts. Only data nodes report contacts,
// because every node has a configured route to them.
func (p *Peers) contacts() (names []string) {
	if !p.Self().Stores {
		return nil
	}
	connected := p.opts.Connected()
	for _, k := range p.Others() {
		if !k.Silent && !connected[k.Name].IsZero() {
			names = append(names, k.Name)
		}
	}
	return names
}

// Reported returns the sorted names of the other nodes that some data node is in contact with.
// They are running, even if this node cannot reach them or has never seen them.
func (p *Peers) Reported() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.reportedLocked(time.Now())))
}

func (p *Peers) reportedLocked(now time.Time) map[string]bool {
	names := map[string]bool{}
	for _, m := range p.others {
		if p.silentLocked(m, now) {
			continue
		}
		for _, name := range m.contacts {
			if _, left := p.departed[name]; !left && name != p.self.Name {
				names[name] = true
			}
		}
	}
	return names
}

// PartlyCut reports whether a data node is silent here although another data node is in contact
// with it.
func (p *Peers) PartlyCut() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for name, m := range p.others {
		if m.Stores && p.silentLocked(m, now) && p.reportedLocked(now)[name] {
			return true
		}
	}
	return false
}

// Detours maps each other running node to a data node that is in contact with both. That is the
// first by name, so that messages keep their order. With cutOnly, it omits the nodes that this one is
// in contact with.
func (p *Peers) Detours(cutOnly bool) map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	candidates := slices.Sorted(maps.Keys(p.others))
	detours := map[string]string{}
	for name := range p.reportedLocked(now) {
		if m := p.others[name]; cutOnly && m != nil && !p.silentLocked(m, now) {
			continue
		}
		for _, via := range candidates {
			if m := p.others[via]; !p.silentLocked(m, now) && slices.Contains(m.contacts, name) {
				detours[name] = via
				break
			}
		}
	}
	return detours
}

// isolatedLocked reports whether this node knows other data nodes and all of them are silent.
func (p *Peers) isolatedLocked(now time.Time) (isolated bool) {
	for _, m := range p.others {
		if m.Stores && !p.silentLocked(m, now) {
			return false
		}
		isolated = isolated || m.Stores
	}
	return isolated
}
