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
	// period is how often a node says how things stand, if only that nothing has changed.
	publishInterval = time.Second
	// pause is between two messages at least.
	minPublishDelay = time.Millisecond
	// maxEntries bounds what one message tells: user ids have up to 256 bytes.
	maxEntries = 500
	// maxPending bounds the addresses, and the users with changes, that wait to be told of.
	// Those above it count here only.
	maxPending = 10_000
	// maxUsers bounds the users who are known to be on one other node.
	maxUsers = 1 << 18
)

// Limits are this node's, as they are when all is counted that there is elsewhere.
type Limits struct {
	Connections *limit.Counters[status.UserID]
	Failures    *limit.Windows[netip.Prefix]
	// Changed counts subscription changes that a user has made elsewhere.
	AddChanges func(status.UserID, int)
}

// Tally tells the other nodes what counts on this one, and the other way round. A nil
// Tally, and one of a node alone, does nothing. Safe for concurrent use.
type Syncer struct {
	peers        *peers.Peers
	limits       Limits
	processStart int64 // tells a process from the one before it

	nodeTimeout time.Duration // after which the connections of a node do not count any more

	wake  chan struct{}
	tasks lifecycle.Group

	number uint64 // of the last message; the teller's own

	mu              sync.Mutex // guards what follows
	dirtyUsers      map[status.UserID]struct{}
	failures        map[netip.Prefix]int
	changes         map[status.UserID]int
	resyncRequested bool // somebody has missed something: tell all connections
	others          map[string]*remoteNode
}

// New returns the Tally of the limits. It is nil without peers.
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

// Start begins to tell and to hear.
func (t *Syncer) Start() {
	if t == nil {
		return
	}
	peers.Subscribe(t.peers, kindUpdate, t.handleUpdate)
	peers.Subscribe(t.peers, kindResync, t.handleResync)
	t.tasks.Go(t.run) // ends with Stop
}

// Stop ends it. Stopping twice, or without Start, is fine.
func (t *Syncer) Stop() {
	if t != nil {
		t.tasks.Stop()
	}
}

// Connections says that the user has more connections here, or fewer.
func (t *Syncer) ConnectionsChanged(u status.UserID) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.dirtyUsers[u] = struct{}{} // one for each login at most, until it is told
	t.mu.Unlock()
	t.wakePublisher()
}

// Failed says that a login from the address has failed.
func (t *Syncer) LoginFailed(from netip.Prefix) {
	if t == nil {
		return
	}
	t.mu.Lock()
	increment(t.failures, from)
	t.mu.Unlock()
	t.wakePublisher()
}

// Changed says that the user has made a subscription change.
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
	default: // it is awake
	}
}

// run tells until Stop.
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

// tell tells what has changed, and in full what is told once a second.
func (t *Syncer) publish(periodic bool) {
	t.mu.Lock()
	dirtyUsers, failures := t.dirtyUsers, t.failures
	t.dirtyUsers, t.failures = map[status.UserID]struct{}{}, map[netip.Prefix]int{}
	var changes map[status.UserID]int
	all := false
	if periodic {
		changes, t.changes = t.changes, map[status.UserID]int{}
		all, t.resyncRequested = t.resyncRequested, false
	}
	t.mu.Unlock()

	// What the counts are is read after what has moved: whatever moves from now on is told
	// the next time.
	connections := map[status.UserID]int{}
	if all {
		connections = t.limits.Connections.AllHere()
	}
	for u := range dirtyUsers {
		connections[u] = t.limits.Connections.Here(u)
	}
	for first := true; first || len(connections)+len(failures)+len(changes) > 0; first = false {
		t.number++
		t.peers.Tell(kindUpdate, update{
			ProcessStart: t.processStart, Number: t.number, All: all && first,
			Connections: takeBatch(connections), Failures: takeBatch(failures), Changes: takeBatch(changes),
		})
	}
}

// some takes as much out of the counts as one message tells.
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
