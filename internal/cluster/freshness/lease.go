package freshness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/fence"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
)

const (
	// Duration is how long a lease lasts. A healthy node's is at most two hello intervals old.
	Duration = 4 * time.Second
	// leaderReadAfter is the age at which the leaders are asked, because hellos have not renewed the lease.
	leaderReadAfter = 2250 * time.Millisecond
	renewInterval   = 250 * time.Millisecond
	renewTimeout    = time.Second
)

var (
	errClientsPending = errors.New("a change of access has not been applied to all clients yet")
	errLeaderBehind   = errors.New("the leader that this node reaches lacks a change of access")
)

// View is a node's copy of a bucket with access data.
type View interface {
	// Revision returns the revision up to which no change is missing.
	Revision() uint64
	// CatchUp returns when the view has that revision, or all that the leader has, and its listeners
	// know of the changes.
	CatchUp(ctx context.Context, revision uint64) error
	// Refresh is CatchUp to the leader's revision.
	Refresh(ctx context.Context) error
}

// Deps holds the dependencies of a Lease.
type Deps struct {
	Peers *peers.Peers
	Views map[string]View // by the bucket's name
	// AwaitClients returns nil when the clients have lost the access that the views' listeners have removed.
	AwaitClients func(context.Context) error
	// CanStore reports whether this node reaches a stream that accepts statuses. It must not block.
	CanStore func() bool
}

// Lease is safe for concurrent use.
type Lease struct {
	deps  Deps
	tasks lifecycle.Group

	pingTurn chan struct{} // held by one caller of AwaitMajority at a time; guards pingedAt
	pingedAt time.Time     // when the last ping was sent to which a majority replied

	mu         sync.Mutex // guards the fields below
	asOf       time.Time  // the views have every removal that was confirmed before
	deferredAt time.Time  // of the last deferred removal, until the leaders have been read
	leaderErr  error
}

// New returns a Lease that is not valid yet. The views must be loaded.
func New(deps Deps) *Lease { return &Lease{deps: deps, pingTurn: make(chan struct{}, 1)} }

// Start makes a first attempt to get the lease, and keeps renewing it. A standalone server needs none.
func (l *Lease) Start(ctx context.Context) error {
	if l.deps.Peers.Alone() {
		return nil
	}
	peers.Handle(l.deps.Peers, kindRemoval, l.apply)
	peers.Handle(l.deps.Peers, kindPassOn, l.passOn)
	l.deps.Peers.SetReporter(l.report)
	_ = l.renewFromLeaders(ctx) // otherwise the node begins fenced
	l.tasks.Every(renewInterval, l.renew)
	return nil
}

// Stop ends the renewals. The node must no longer serve clients.
func (l *Lease) Stop(context.Context) error {
	l.tasks.Stop()
	l.deps.Peers.SetReporter(nil)
	return nil
}

// Contact implements fence.Deps.Contact.
func (l *Lease) Contact() (isCurrent, mayHaveNewer bool) {
	expires := l.expires()
	if time.Now().Before(expires) {
		return true, true
	}
	connected, until := l.deps.Peers.Exposure()
	return false, connected || until.After(expires)
}

// expires is early by the time for which the fence keeps a result of Contact.
func (l *Lease) expires() time.Time { return l.confirmedAt().Add(Duration - fence.CheckInterval) }

func (l *Lease) confirmedAt() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.asOf
}

// LeaderErr returns an error while a cut link separates this node from a bucket's leader. Its views
// may still be current, but it can neither look up nor change anything.
func (l *Lease) LeaderErr() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaderErr
}

func (l *Lease) report() peers.Report {
	isServing := l.isValid() && l.LeaderErr() == nil && l.deps.CanStore()
	return peers.Report{Revisions: l.revisions(), Serving: isServing}
}

func (l *Lease) revisions() map[string]uint64 {
	all := make(map[string]uint64, len(l.deps.Views))
	for name, view := range l.deps.Views {
		all[name] = view.Revision()
	}
	return all
}

func (l *Lease) renew() {
	ctx := l.tasks.Context()
	l.renewFromMajority(ctx)
	isPartlyCut := l.deps.Peers.PartlyCut()
	var err error
	if isPartlyCut || time.Since(l.confirmedAt()) > leaderReadAfter {
		err = l.renewFromLeaders(ctx)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaderErr = nil
	if isPartlyCut {
		l.leaderErr = err
	}
}

// renewFromMajority needs no leader, so an election pauses no delivery.
func (l *Lease) renewFromMajority(ctx context.Context) {
	asOf, revisions := l.majority()
	if !asOf.After(l.confirmedAt()) {
		return
	}
	err := l.updateViews(ctx, func(ctx context.Context, name string, view View) error {
		return l.reach(ctx, view, revisions[name])
	})
	if err == nil {
		l.extend(asOf)
	}
}

// reach returns nil when the view has a revision that another node has reported. View.CatchUp also
// accepts all that the leader has, but a replaced leader still replies for a moment.
func (l *Lease) reach(ctx context.Context, view View, revision uint64) error {
	if err := view.CatchUp(ctx, revision); err != nil {
		return err
	}
	if view.Revision() < revision && !l.deps.Peers.Alone() {
		return errLeaderBehind
	}
	return nil
}

func (l *Lease) majority() (asOf time.Time, revisions map[string]uint64) {
	echoes := l.deps.Peers.Echoes()
	if l.deps.Peers.Self().Stores {
		echoes = append(echoes, peers.Echo{SentAt: time.Now()})
	}
	return majorityOf(echoes, l.deps.Peers.DataNodes())
}

// majorityOf returns the latest time after which a majority has reported, and its highest revisions.
// The time is zero without a majority.
func majorityOf(echoes []peers.Echo, dataNodes int) (asOf time.Time, revisions map[string]uint64) {
	needed := quorum.Majority(dataNodes)
	if len(echoes) < needed {
		return time.Time{}, nil
	}
	slices.SortFunc(echoes, func(a, b peers.Echo) int { return b.SentAt.Compare(a.SentAt) })
	revisions = map[string]uint64{}
	for _, echo := range echoes[:needed] {
		for name, revision := range echo.Revisions {
			revisions[name] = max(revisions[name], revision)
		}
	}
	return echoes[needed-1].SentAt, revisions
}

// renewFromLeaders trusts the leaders alone only if no majority reports. Across a cut link, the others
// can replace a leader that is still in contact with one of them.
func (l *Lease) renewFromLeaders(ctx context.Context) error {
	asOf := time.Now()
	err := l.updateViews(ctx, func(ctx context.Context, _ string, view View) error { return view.Refresh(ctx) })
	if err != nil {
		return err
	}
	l.mu.Lock()
	if asOf.After(l.deferredAt) {
		l.deferredAt = time.Time{}
	}
	l.mu.Unlock()
	if reportedAt, _ := l.majority(); time.Since(reportedAt) <= leaderReadAfter {
		l.renewFromMajority(ctx)
		return nil
	}
	l.extend(asOf)
	return nil
}

// updateViews calls update for every view, and applies the changes to the clients.
func (l *Lease) updateViews(ctx context.Context, update func(context.Context, string, View) error) error {
	limited, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	for name, view := range l.deps.Views {
		if update(limited, name, view) != nil {
			return fmt.Errorf("the leader of the bucket %s cannot be reached", name)
		}
	}
	return l.awaitClients(ctx)
}

func (l *Lease) extend(asOf time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.deferredAt.IsZero() && asOf.After(l.asOf) {
		l.asOf = asOf
	}
}

// awaitClients fails if a check of the clients is slow, as while a bucket has no leader. A cluster node
// tries again, and loses its lease if that goes on.
func (l *Lease) awaitClients(ctx context.Context) error {
	if !l.deps.Peers.Alone() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, renewTimeout)
		defer cancel()
	}
	if l.deps.AwaitClients(ctx) != nil {
		return errClientsPending
	}
	return nil
}
