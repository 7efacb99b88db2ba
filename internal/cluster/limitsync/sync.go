package limitsync

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

const (
	// publishInterval is how often a node publishes an update, even if nothing has changed.
	publishInterval = time.Second
	// minPublishDelay is the minimum time between two updates.
	minPublishDelay = time.Millisecond
	// maxEntries limits the entries of each map in one message. A user ID can be 256 bytes
	// long.
	maxEntries = 500
	// maxPending limits the addresses and users with unpublished failures or changes. Any
	// beyond the limit count only on this node.
	maxPending = 10_000
	// maxUsers limits the users tracked for each remote node.
	maxUsers = 1 << 18
)

// Limits holds this node's limiters, to which the counts of the other nodes are added.
type Limits struct {
	Connections *limit.Counters[status.UserID]
	Failures    *limit.Windows[netip.Prefix]
	// AddChanges records subscription changes that a user made on another node.
	AddChanges func(status.UserID, int)
}

// Syncer exchanges limit counts with the other nodes. A nil Syncer, as on a standalone server,
// does nothing. It is safe for concurrent use.
type Syncer struct {
	peers        *peers.Peers
	limits       Limits
	processStart int64 // lets other nodes detect a restart

	nodeTimeout time.Duration // silence after which a node's connections are dropped

	wake  chan struct{}
	tasks lifecycle.Group

	number uint64 // of the last message; used only by run

	mu              sync.Mutex // guards the fields below
	dirtyUsers      map[status.UserID]struct{}
	failures        map[netip.Prefix]int
	changes         map[status.UserID]int
	resyncRequested bool // the next periodic update must carry all connections
	others          map[string]*remoteNode
}

// New returns a Syncer for the limits, or nil on a standalone server.
func New(p *peers.Peers, limits Limits) *Syncer {
	if p == nil || p.Alone() {
		return nil
	}
	return &Syncer{
		peers: p, limits: limits, processStart: time.Now().UnixNano(), nodeTimeout: 3 * publishInterval, wake: make(chan struct{}, 1),
		dirtyUsers: map[status.UserID]struct{}{}, failures: map[netip.Prefix]int{}, changes: map[status.UserID]int{},
		others: map[string]*remoteNode{},
	}
}

// Start starts publishing and receiving updates.
func (t *Syncer) Start() {
	if t == nil {
		return
	}
	peers.Subscribe(t.peers, kindUpdate, t.handleUpdate)
	peers.Subscribe(t.peers, kindResync, t.handleResync)
	t.tasks.Go(t.run) // canceled by Stop
}

// Stop stops publishing. It may be called twice, or without Start.
func (t *Syncer) Stop() {
	if t != nil {
		t.tasks.Stop()
	}
}

// ConnectionsChanged reports that the user's number of connections on this node has changed.
func (t *Syncer) ConnectionsChanged(u status.UserID) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.dirtyUsers[u] = struct{}{} // at most one entry per login, until published
	t.mu.Unlock()
	t.wakePublisher()
}

// LoginFailed reports a failed login from the address.
func (t *Syncer) LoginFailed(from netip.Prefix) {
	if t == nil {
		return
	}
	t.mu.Lock()
	increment(t.failures, from)
	t.mu.Unlock()
	t.wakePublisher()
}

// SubscriptionChanged reports a subscription change by the user.
func (t *Syncer) SubscriptionChanged(u status.UserID) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	increment(t.changes, u)
}

func increment[K comparable](counts map[K]int, key K) {
	if _, known := counts[key]; known || len(counts) < maxPending {
		counts[key]++
	}
}

func (t *Syncer) wakePublisher() {
	select {
	case t.wake <- struct{}{}:
	default: // already signaled
	}
}

// run publishes updates until Stop is called.
func (t *Syncer) run() {
	ticker := time.NewTicker(publishInterval)
	defer ticker.Stop()
	delay := time.NewTimer(0)
	defer delay.Stop()
	for {
		select {
		case <-t.wake:
			t.publish(false)
			delay.Reset(minPublishDelay)
			select {
			case <-delay.C:
			case <-t.tasks.Done():
				return
			}
		case <-ticker.C:
			t.publish(true)
			t.checkNodes()
		case <-t.tasks.Done():
			return
		}
	}
}

// publish sends the changed connection counts and the failed logins. A periodic update also
// carries subscription changes and, if requested, all connection counts.
func (t *Syncer) publish(periodic bool) {
	t.mu.Lock()
	dirtyUsers := t.dirtyUsers
	failures := t.failures
	t.dirtyUsers = map[status.UserID]struct{}{}
	t.failures = map[netip.Prefix]int{}
	var changes map[status.UserID]int
	all := false
	if periodic {
		changes = t.changes
		t.changes = map[status.UserID]int{}
		all = t.resyncRequested
		t.resyncRequested = false
	}
	t.mu.Unlock()

	// Read the counts after taking the dirty set, so that any later change goes into the next
	// update.
	connections := map[status.UserID]int{}
	if all {
		connections = t.limits.Connections.AllLocal()
	}
	for u := range dirtyUsers {
		connections[u] = t.limits.Connections.Local(u)
	}
	for first := true; first || len(connections)+len(failures)+len(changes) > 0; first = false {
		t.number++
		t.peers.Tell(kindUpdate, update{
			ProcessStart: t.processStart, Number: t.number, All: all && first,
			Connections: takeBatch(connections), Failures: takeBatch(failures), Changes: takeBatch(changes),
		})
	}
}

// takeBatch removes up to maxEntries entries from counts and returns them.
func takeBatch[K comparable](counts map[K]int) map[K]int {
	if len(counts) <= maxEntries {
		taken := maps.Clone(counts)
		clear(counts)
		return taken
	}
	taken := make(map[K]int, maxEntries)
	for key, n := range counts {
		if len(taken) == maxEntries {
			break
		}
		taken[key] = n
		delete(counts, key)
	}
	return taken
}
