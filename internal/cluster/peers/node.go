package peers

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Node is what a node says of itself.
type Node struct {
	// Name is the server's as a subject token, engine.Engine's Node.
	Name string `json:"node"`
	// Version of the program; "" for a build that has none.
	Version string `json:"version,omitempty"`
	// Address is that of its HTTP listener; "" until there is one.
	Address string `json:"address,omitempty"`
	// Route is where it accepts routes, as host:port. The host is empty unless it advertises one.
	Route string `json:"route,omitempty"`
	// Stores is true when it holds streams.
	Stores bool `json:"stores,omitempty"`
	// Durable is true for versions that sync a stream on request and detect power cuts.
	Durable bool `json:"durable,omitempty"`
	// Since is when its process began, UTC.
	Since time.Time `json:"since"`
	// Settings are digests of those that should be the same on all nodes, by the name
	// that an operator knows them by.
	Settings map[string]string `json:"settings,omitempty"`
}

// Digests makes Settings of values, which nobody can tell from them again.
func Digests(values map[string]any) map[string]string {
	all := map[string]string{}
	for name, value := range values {
		sum := sha256.Sum256(fmt.Appendf(nil, "%+v", value))
		all[name] = hex.EncodeToString(sum[:4])
	}
	return all
}

// Known is a node and when it was heard last.
type NodeState struct {
	Node
	Heard time.Time
	// Silent: it was not heard for so long that nobody waits for it.
	Silent bool
}

// member is another node, as this one knows it.
type member struct {
	Node
	lastSeen      time.Time
	isolatedAt    time.Time // when its last hello came, if that said Apart
	previousStart time.Time // Since of the process that it is taken for the next one of
	duplicateName bool      // there are two of this name
	clock         skewDetector
	contacts      []string // from its last hello
}

// follows makes it the next sign of life of m, which may be nil. One process after another is
// a restart; the earlier one again, and both live.
func (m *member) inheritFrom(last *member) {
	switch {
	case last == nil:
	case last.Since.Equal(m.Since):
		m.previousStart, m.duplicateName, m.clock = last.previousStart, last.duplicateName, last.clock
	default:
		m.previousStart, m.duplicateName = last.Since, last.duplicateName || m.Since.Equal(last.previousStart)
	}
}

// differences says in what the other node is not as this one: its version, settings. They
// work together all the same.
func (n Node) differences(other Node) []string {
	var all []string
	if n.Version != other.Version {
		all = append(all, "version")
	}
	names := maps.Clone(n.Settings)
	if names == nil {
		names = map[string]string{}
	}
	maps.Copy(names, other.Settings)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		local, hasLocal := n.Settings[name]
		remote, hasRemote := other.Settings[name]
		if hasLocal && hasRemote && local != remote { // else a version of which the other knows nothing
			all = append(all, name)
		}
	}
	return all
}

// Others are the nodes that are known beside this one, by name: the silent ones too.
func (p *Peers) Others() []NodeState {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	list := make([]NodeState, 0, len(p.others))
	for _, m := range p.others {
		list = append(list, NodeState{Node: m.Node, Heard: m.lastSeen, Silent: p.silentLocked(m, now)})
	}
	slices.SortFunc(list, func(a, b NodeState) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Stats says which nodes there are, for the metrics.
type Stats struct {
	Self   string          // "" for a node alone
	Others map[string]bool // whether each was heard lately, by name
}

// Stats returns who is there now.
func (p *Peers) Stats() Stats {
	if p.Alone() {
		return Stats{}
	}
	s := Stats{Self: p.self.Name, Others: map[string]bool{}}
	for _, k := range p.Others() {
		s.Others[k.Name] = !k.Silent
	}
	return s
}

func (p *Peers) silentLocked(m *member, now time.Time) bool {
	return now.Sub(m.lastSeen) > p.opts.silenceTimeout()
}

// Self is what this node says of itself.
func (p *Peers) Self() Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.self
}

// ListensAt tells where this node's HTTP listener is.
func (p *Peers) ListensAt(address string) {
	p.mu.Lock()
	p.self.Address = address
	p.mu.Unlock()
	p.sendHello()
}

// Met has f called for each node that is heard for the first time, or again after it was
// silent or has begun anew. Call it before Start; f must not wait.
func (p *Peers) Met(f func(node string)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onDiscover = append(p.onDiscover, f)
}

// greeted takes in what another node says of itself.
func (p *Peers) handleHello(g helloMessage) {
	n, now := g.Node, time.Now()
	p.mu.Lock()
	m := p.others[n.Name]
	if m == nil && len(p.others) >= p.opts.MaxNodes {
		p.mu.Unlock()
		return
	}
	isNew := m == nil || !m.Since.Equal(n.Since) || p.silentLocked(m, now)
	warn := m == nil || !slices.Equal(p.self.differences(m.Node), p.self.differences(n))
	next := &member{Node: n, lastSeen: now, contacts: g.Contacts}
	if g.Isolated {
		next.isolatedAt = now
	}
	next.inheritFrom(m)
	ahead, skewed := next.clock.observe(now, g.Now)
	duplicateName := next.duplicateName && !m.duplicateName
	p.others[n.Name] = next
	self, callbacks := p.self, p.onDiscover
	p.mu.Unlock()

	if differ := self.differences(n); warn && len(differ) > 0 {
		p.opts.Logger.Warn("another node has a different version or settings; the nodes work together, but their decisions may differ",
			"node", n.Name, "differ", strings.Join(differ, ", "), "version", n.Version, "version here", self.Version)
	}
	if skewed {
		p.opts.Logger.Warn("clock skew with another node: tokens, statuses and revocations expire at different times; synchronize both clocks with NTP",
			"node", n.Name, "ahead", ahead.Round(100*time.Millisecond))
	}
	if duplicateName {
		p.opts.Logger.Error("two nodes have the same name, so their client data gets mixed up; give each a unique server_name",
			"node", n.Name, "address", n.Address, "other", m.Address)
	}
	if !isNew {
		return
	}
	p.opts.Logger.Info("discovered a node", "node", n.Name, "address", n.Address)
	p.sendHello() // it may not know this one
	for _, f := range callbacks {
		f(n.Name)
	}
}

// heard notes a sign of life.
func (p *Peers) markSeen(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.others[node]; m != nil && !p.silentLocked(m, time.Now()) { // one that was silent is greeted first
		m.lastSeen = time.Now()
	}
}

// left forgets a node that has said bye.
func (p *Peers) handleBye(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.others, node)
	p.departed[node] = time.Now()
}

// forget drops those that have been silent for long, unless they are known to be running. An
// isolated node cannot tell, and keeps them all.
func (p *Peers) pruneSilent() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(p.departed, func(_ string, at time.Time) bool { return now.Sub(at) > p.opts.silenceTimeout() })
	if p.isolatedLocked(now) {
		return
	}
	reported := p.reportedLocked(now)
	maps.DeleteFunc(p.others, func(name string, m *member) bool {
		return !reported[name] && now.Sub(m.lastSeen) > p.opts.SilentRetention
	})
}
