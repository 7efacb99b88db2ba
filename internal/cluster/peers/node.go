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

// Node is the description that a node publishes about itself.
type Node struct {
	// Name is the server name as a subject token. See engine.Engine.Node.
	Name string `json:"node"`
	// Version is the program version, or "" for an unversioned build.
	Version string `json:"version,omitempty"`
	// Address is the address of the HTTP listener, or "" until it is listening.
	Address string `json:"address,omitempty"`
	// Route is the host:port of the node's route listener. The host is empty unless the node
	// advertises one.
	Route string `json:"route,omitempty"`
	// Stores is true if the node stores streams.
	Stores bool `json:"stores,omitempty"`
	// Durable and KnowsGeneratedIDs are always true. A node of release 0.9 would otherwise neither
	// wait for this one to sync, nor give ids to the statuses that it forwards.
	Durable           bool `json:"durable,omitempty"`
	KnowsGeneratedIDs bool `json:"knows_generated_ids,omitempty"`
	// Since is the process start time, in UTC.
	Since time.Time `json:"since"`
	// Settings holds digests of the settings that should match on all nodes, keyed by the name
	// that operators know.
	Settings map[string]string `json:"settings,omitempty"`
}

// Digests hashes values for Node.Settings. The values cannot be recovered from the digests.
func Digests(values map[string]any) map[string]string {
	all := map[string]string{}
	for name, value := range values {
		sum := sha256.Sum256(fmt.Appendf(nil, "%+v", value))
		all[name] = hex.EncodeToString(sum[:4])
	}
	return all
}

// NodeState is a known node and the time of its last message.
type NodeState struct {
	Node
	Heard time.Time
	// Silent is true if the node has sent nothing for so long that requests no longer wait for
	// it.
	Silent bool
}

// member is the local state of another node.
type member struct {
	Node
	lastSeen      time.Time
	isolatedAt    time.Time // time of its last hello, if that had Isolated set
	previousStart time.Time // start time of the previous process with this name
	duplicateName bool      // two running nodes have this name
	clock         skewDetector
	contacts      []string  // nodes listed in its last hello
	stamp         int64     // of its last hello
	report        *Report   // of its last hello; may be nil
	echoedAt      time.Time // see Echo.SentAt; may be zero
	removed       bool      // passed to Forget since its last hello
}

// inheritFrom carries state over from the node's previous record, which may be nil. A new start
// time means a restart. If the earlier start time then reappears, two nodes have the same name.
func (m *member) inheritFrom(last *member) {
	switch {
	case last == nil:
	case last.Since.Equal(m.Since):
		m.previousStart = last.previousStart
		m.duplicateName = last.duplicateName
		m.clock = last.clock
	default:
		m.duplicateName = last.duplicateName || m.Since.Equal(last.previousStart)
		m.previousStart = last.Since
	}
}

// differences lists the version and settings that differ between the two nodes. Such nodes
// still work together.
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
		if hasLocal && hasRemote && local != remote { // skip settings that only one version has
			all = append(all, name)
		}
	}
	return all
}

// Others returns the other known nodes, including silent ones, sorted by name.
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

// Stats describes the cluster membership for metrics.
type Stats struct {
	Self   string          // "" on a standalone server
	Others map[string]bool // by node name; false if the node is silent
}

// lostEdgeRetention is how long Stats includes an edge that no data node is in contact with.
// Edges are routinely replaced under new names, so it is shorter than the delay of the alert
// StatuswireNodeUnreachable. An edge that is only partitioned raises that alert itself.
const lostEdgeRetention = time.Minute

// Stats returns the current membership.
func (p *Peers) Stats() Stats {
	if p.Alone() {
		return Stats{}
	}
	return Stats{Self: p.self.Name, Others: p.reachability()}
}

func (p *Peers) reachability() map[string]bool {
	up := map[string]bool{}
	for _, name := range p.Reported() {
		up[name] = false
	}
	for _, k := range p.Others() {
		if k.Stores || time.Since(k.Heard) < lostEdgeRetention {
			up[k.Name] = !k.Silent
		}
	}
	return up
}

func (p *Peers) silentLocked(m *member, now time.Time) bool {
	return now.Sub(m.lastSeen) > p.opts.silenceTimeout()
}

// Self returns this node's description.
func (p *Peers) Self() Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.self
}

// ListensAt sets and announces the address of this node's HTTP listener.
func (p *Peers) ListensAt(address string) {
	p.mu.Lock()
	p.self.Address = address
	p.mu.Unlock()
	p.sendHello()
}

// Met registers f to be called when a node is first seen, returns after being silent, or
// restarts. Nodes that are known already are not reported. f must not block.
func (p *Peers) Met(f func(node string)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onDiscover = append(p.onDiscover, f)
}

// handleHello records another node's description.
func (p *Peers) handleHello(g helloMessage) {
	n := g.Node
	now := time.Now()
	p.mu.Lock()
	m := p.others[n.Name]
	if m == nil && len(p.others) >= p.opts.MaxNodes {
		p.mu.Unlock()
		return
	}
	isNew := m == nil || !m.Since.Equal(n.Since) || p.silentLocked(m, now)
	warn := m == nil || !slices.Equal(p.self.differences(m.Node), p.self.differences(n))
	next := &member{Node: n, lastSeen: now, contacts: g.Contacts, stamp: g.Stamp, report: g.Report, echoedAt: p.echoedAt(g, p.self.Name)}
	if g.Isolated {
		next.isolatedAt = now
	} else if n.Stores {
		p.exposeLocked(now)
	}
	p.recordContactsLocked(g.Contacts, now)
	next.inheritFrom(m)
	ahead, skewed := next.clock.observe(now, g.Now)
	duplicateName := next.duplicateName && !m.duplicateName
	p.others[n.Name] = next
	self := p.self
	callbacks := p.onDiscover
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
	p.sendHello() // the new node may not know this one yet
	for _, f := range callbacks {
		f(n.Name)
	}
}

// markSeen records that a message arrived from the node.
func (p *Peers) markSeen(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.others[node]; m != nil && !p.silentLocked(m, time.Now()) { // only a hello revives a silent node
		m.lastSeen = time.Now()
	}
}

// handleBye removes a node that has shut down.
func (p *Peers) handleBye(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.others, node)
	delete(p.reportedAt, node)
	p.departed[node] = time.Now()
}

// pruneSilent removes nodes that have been silent for longer than SilentRetention, unless a
// data node reports them as running. An isolated node gets no such reports, so it keeps them
// all.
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
