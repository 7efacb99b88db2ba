package presence

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// outgoing is a message to publish. It is encoded without holding a lock.
type outgoing struct {
	subject string
	body    any // an immutable message or Announcement
}

func (o outgoing) encode() *nats.Msg {
	encoded := &nats.Msg{Subject: o.subject, Data: encode(o.body)}
	if msg, ok := o.body.(message); ok {
		encoded.Header = msg.header()
	}
	return encoded
}

// stateMachine is one node's presence logic, without connections, goroutines or a clock. It
// takes events and the current time, and returns the messages to publish.
type stateMachine struct {
	opts        Options
	self        string
	incarnation uint64
	local       *localConns
	own         *replica // this node's replica in view
	view        *view
	announcer   *announcer

	started time.Time // zero before start
	ready   bool
	seq     uint64
	dirty   map[key]struct{} // changed since the last diff
	peers   map[string]*peer
	ended   map[string]tombstone // nodes removed after their bye
	lost    map[string]time.Time

	snapshotDue  time.Time
	lastSnapshot time.Time
	entriesDue   bool // the next snapshot must not be a heartbeat

	overflow      uint64 // entries and nodes dropped because of a limit
	nameConflicts uint64 // messages from another node with this node's name
}

// peer is the state of another known node.
type peer struct {
	lastSeen       time.Time
	expiresAt      time.Time // end of the grace period after its bye; otherwise zero
	reportedUsLost bool      // its last snapshot listed this node as lost
	diverged       bool      // its heartbeat did not match its replica, and no snapshot was requested yet
}

type tombstone struct {
	incarnation uint64
	expiresAt   time.Time
}

const (
	// maxMessageBytes is the approximate maximum size of a node protocol message.
	maxMessageBytes = 48 << 10
	// snapshotSpacing is the minimum time between two snapshots, however many nodes appear.
	snapshotSpacing = 200 * time.Millisecond
	// tombstoneTTL is how long late messages from a stopped node are ignored.
	tombstoneTTL = time.Minute
)

func newStateMachine(self string, incarnation uint64, opts Options) *stateMachine {
	m := &stateMachine{
		opts: opts, self: self, incarnation: incarnation,
		local:     newLocalConns(opts.Grace, opts.MaxMembers),
		view:      newView(),
		announcer: newAnnouncer(self, opts),
		dirty:     map[key]struct{}{},
		peers:     map[string]*peer{},
		ended:     map[string]tombstone{},
		lost:      map[string]time.Time{},
	}
	m.own = m.view.replica(self)
	m.own.incarnation = incarnation
	return m
}

func (m *stateMachine) start(now time.Time) {
	m.started = now
	m.snapshotDue = now
}

// join adds a connection, unless it has ids that other nodes would reject.
func (m *stateMachine) join(now time.Time, k key, conn uint64) {
	_, conversationErr := status.ParseConversationID(string(k.conversation))
	_, userErr := status.ParseUserID(string(k.user))
	if conversationErr != nil || userErr != nil || !m.local.join(now, k, conn) {
		m.overflow++
		return
	}
	m.syncKey(now, k)
}

// leave removes a connection after the grace period.
func (m *stateMachine) leave(now time.Time, k key, conn uint64) {
	if m.local.leave(now, k, conn) {
		m.syncKey(now, k)
	}
}

// syncKey copies the key's current local value to this node's replica.
func (m *stateMachine) syncKey(now time.Time, k key) {
	m.own.set(k, m.local.value(k), func(c change) {
		m.dirty[k] = struct{}{}
		m.view.changed(c)
		m.announcer.changed(now, c.conversation, false)
	})
}

// receive applies a message from another node.
func (m *stateMachine) receive(now time.Time, msg message) {
	if msg.Node == m.self {
		if msg.Incarnation != m.incarnation {
			m.nameConflicts++
		}
		return
	}
	if g, ok := m.ended[msg.Node]; ok && msg.Incarnation <= g.incarnation {
		return
	}
	p, isNew := m.findOrAddPeer(now, msg)
	r := m.view.replicas[msg.Node]
	if p == nil || msg.Incarnation < r.incarnation {
		return
	}
	p.lastSeen = now
	incarnation := r.incarnation
	ready := r.ready
	ended := r.ended
	var touched []status.ConversationID
	m.overflow += uint64(r.apply(msg, m.opts.MaxMembers, func(c change) {
		m.view.changed(c)
		touched = append(touched, c.conversation)
	}))
	restarted := r.incarnation != incarnation
	isReady := r.ready
	if restarted {
		p.expiresAt = time.Time{}
		m.scheduleSnapshot(now)
		r.ready = false // temporarily, so that the conversations it owned are announced again
	}
	if r.ended && p.expiresAt.IsZero() {
		p.expiresAt = now.Add(m.opts.Grace)
	}
	if isNew || r.ended != ended || r.ready != ready {
		m.elect(now)
	}
	for _, c := range touched {
		m.announcer.changed(now, c, restarted)
	}
	if restarted && isReady {
		r.ready = true
		m.elect(now)
	}
	if (isNew || restarted) && msg.Ready && m.ready {
		m.announcer.resendAll(now, m.view) // both nodes were announcing independently
	}
	if msg.verb == verbSnapshot {
		m.handleLostReport(now, p, slices.Contains(msg.Lost, m.self))
	}
	if msg.isChecksumHeartbeat() {
		p.diverged = msg.checksum != r.checksum
	}
	if msg.resync == m.incarnation {
		m.scheduleSnapshot(now)
	}
}

// findOrAddPeer returns the sender of a message, or nil if the message should be ignored.
func (m *stateMachine) findOrAddPeer(now time.Time, msg message) (p *peer, isNew bool) {
	if p = m.peers[msg.Node]; p != nil {
		return p, false
	}
	if msg.verb == verbBye {
		return nil, false
	}
	if len(m.peers) >= m.opts.MaxNodes {
		m.overflow++
		return nil, false
	}
	p = &peer{}
	m.peers[msg.Node] = p
	m.view.replica(msg.Node).incarnation = msg.Incarnation
	m.scheduleSnapshot(now)
	if _, existed := m.lost[msg.Node]; existed {
		m.lost[msg.Node] = now
	}
	return p, true
}

// scheduleSnapshot schedules an early snapshot, for a node that lacks this one's entries.
func (m *stateMachine) scheduleSnapshot(now time.Time) {
	m.entriesDue = true
	soon := now
	if earliest := m.lastSnapshot.Add(snapshotSpacing); earliest.After(soon) {
		soon = earliest
	}
	m.snapshotDue = earlier(m.snapshotDue, soon)
}

// handleLostReport announces everything again when a peer reports that it had lost this node,
// because the peer has announced this node's members as left.
func (m *stateMachine) handleLostReport(now time.Time, p *peer, lostUs bool) {
	if lostUs && !p.reportedUsLost {
		m.announcer.resendAll(now, m.view)
	}
	p.reportedUsLost = lostUs
}

// elect passes the nodes that are ready and still running to the announcer.
func (m *stateMachine) elect(now time.Time) {
	var nodes []string
	if m.ready {
		nodes = append(nodes, m.self)
	}
	for name := range m.peers {
		if r := m.view.replicas[name]; r.ready && !r.ended {
			nodes = append(nodes, name)
		}
	}
	m.announcer.elect(now, nodes, m.view)
}

// step performs the work that is due. It returns the messages to publish, in order, and the
// time of the next step.
func (m *stateMachine) step(now time.Time) (out []outgoing, next time.Time) {
	for _, k := range m.local.expire(now) {
		m.syncKey(now, k)
	}
	if m.started.IsZero() {
		return nil, m.local.next()
	}
	m.dropNodes(now)
	if !m.ready && !now.Before(m.started.Add(m.opts.Settle)) {
		m.ready = true
		m.elect(now)
		m.scheduleSnapshot(now)
	}
	out = m.resyncRequests(m.diffs(out))
	if !m.snapshotDue.After(now) {
		out = m.snapshot(out, now)
		m.lastSnapshot = now
		m.snapshotDue = now.Add(m.opts.SnapshotInterval)
	}
	out = append(out, m.announcer.step(now, m.view)...)
	return out, m.next()
}

func (m *stateMachine) next() time.Time {
	t := earlier(m.snapshotDue, m.local.next())
	t = earlier(t, m.announcer.next())
	if !m.ready {
		t = earlier(t, m.started.Add(m.opts.Settle))
	}
	for _, p := range m.peers {
		t = earlier(t, p.lastSeen.Add(m.opts.nodeTimeout()))
		t = earlier(t, p.expiresAt)
	}
	return t
}

// dropNodes removes the nodes that have timed out or whose grace period after a bye is over,
// with their members.
func (m *stateMachine) dropNodes(now time.Time) {
	var affected []status.ConversationID
	dropped := false
	for name, p := range m.peers {
		graceOver := !p.expiresAt.IsZero() && !p.expiresAt.After(now)
		if !graceOver && now.Before(p.lastSeen.Add(m.opts.nodeTimeout())) {
			continue
		}
		dropped = true
		r := m.view.replicas[name]
		if graceOver {
			m.ended[name] = tombstone{r.incarnation, now.Add(tombstoneTTL)}
		} else {
			m.markLost(now, name)
		}
		r.clear(func(c change) {
			m.view.changed(c)
			affected = append(affected, c.conversation)
		})
		delete(m.view.replicas, name)
		delete(m.peers, name)
	}
	for name, g := range m.ended {
		if !g.expiresAt.After(now) {
			delete(m.ended, name)
		}
	}
	if dropped {
		m.elect(now)
		for _, c := range affected { // subscribers may have had no announcer for a while
			m.announcer.changed(now, c, true)
		}
	}
}

// markLost records a node that timed out, so that it can be notified when it reappears.
func (m *stateMachine) markLost(now time.Time, name string) {
	m.lost[name] = now
	if len(m.lost) <= m.opts.MaxNodes {
		return
	}
	oldest := name
	for n, t := range m.lost {
		if t.Before(m.lost[oldest]) {
			oldest = n
		}
	}
	delete(m.lost, oldest)
}

// rediscoveredNodes returns the lost nodes that have reappeared within the last minute.
func (m *stateMachine) rediscoveredNodes(now time.Time) (names []string) {
	for name, t := range m.lost {
		if m.peers[name] == nil {
			continue
		}
		if now.Sub(t) > tombstoneTTL {
			delete(m.lost, name)
			continue
		}
		names = append(names, name)
	}
	return names
}

// diffs appends messages with the changed entries, if there are any peers.
func (m *stateMachine) diffs(out []outgoing) []outgoing {
	if len(m.dirty) == 0 {
		return out
	}
	if len(m.peers) == 0 {
		m.seq++
		clear(m.dirty)
		return out
	}
	part := message{verb: verbDiff}
	size := 0
	for k := range m.dirty {
		e := newEntry(k, m.own.get(k))
		part.Entries = append(part.Entries, e)
		size += e.size()
		if size > maxMessageBytes {
			m.seq++
			out = append(out, m.newOutgoing(part))
			part = message{verb: verbDiff}
			size = 0
		}
	}
	clear(m.dirty)
	if len(part.Entries) > 0 {
		m.seq++
		out = append(out, m.newOutgoing(part))
	}
	return out
}

// resyncRequests appends an empty diff that requests a snapshot, for each diverged peer. If it is
// lost, the peer's next heartbeat causes another.
func (m *stateMachine) resyncRequests(out []outgoing) []outgoing {
	for name, p := range m.peers {
		if p.diverged {
			p.diverged = false
			out = append(out, m.newOutgoing(message{verb: verbDiff, resync: m.view.replicas[name].incarnation}))
		}
	}
	return out
}

// snapshot appends messages with all entries, or only a heartbeat if no peer needs them.
func (m *stateMachine) snapshot(out []outgoing, now time.Time) []outgoing {
	parts := []message{{verb: verbSnapshot}}
	if m.entriesDue && len(m.peers) > 0 {
		parts = m.own.snapshot(maxMessageBytes)
	}
	m.entriesDue = false
	lost := m.rediscoveredNodes(now)
	for _, p := range parts {
		p.Lost = lost
		out = append(out, m.newOutgoing(p))
	}
	return out
}

func (m *stateMachine) newOutgoing(msg message) outgoing {
	msg.Node = m.self
	msg.Incarnation = m.incarnation
	msg.Seq = m.seq
	msg.Ready = m.ready
	msg.checksum = m.own.checksum
	return outgoing{nodePrefix + msg.verb, msg}
}

// bye returns the node's final messages.
func (m *stateMachine) bye(now time.Time) (out []outgoing) {
	if m.started.IsZero() {
		return nil
	}
	out = m.diffs(nil)
	out = append(out, m.announcer.step(now, m.view)...)
	if len(m.peers) == 0 {
		out = append(out, m.announcer.announceAllLeft(now)...)
	}
	return append(out, m.newOutgoing(message{verb: verbBye}))
}
