// Package lease lets one node of a cluster at a time do a job, without a stream or a leader
// election. A node holds the lease while a majority of the data nodes has promised it to no other.
//
// A voter counts a promise from the arrival of the request, and the holder from its departure, each
// on its own monotonic clock. The holder's term therefore ends first, also if it is stalled or
// partitioned, and two terms never overlap.
//
// Its messages go through internal/cluster/peers.
package lease

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/cluster/quorum"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Duration is how long a lease outlives a node that is lost. It must be the same on all nodes.
const Duration = 3 * time.Second

// Lease is one node's view of a lease. Every node needs one, so that it votes, even if it never
// acquires the lease.
type Lease struct {
	peers    *peers.Peers
	name     string
	majority int
	duration time.Duration
	voter    *voter
}

// New joins the votes on the named lease. dataNodes is the size of the cluster without its edges.
// since is a time at which this node's previous process had ended.
func New(p *peers.Peers, name string, dataNodes int, duration time.Duration, since time.Time) *Lease {
	l := &Lease{peers: p, name: name, majority: quorum.Majority(dataNodes), duration: duration, voter: newVoter(duration, since)}
	peers.Handle(p, name, func(_ context.Context, c claim) (bool, error) { return l.vote(c), nil })
	peers.Subscribe(p, name, func(_ string, c claim) { l.voter.release(c) })
	return l
}

// vote reports whether this node counts towards c's majority. An edge only keeps track.
func (l *Lease) vote(c claim) bool { return l.voter.promise(c) && l.peers.Self().Stores }

// Acquire waits until this node holds the lease. It returns nil if ctx ends first. A node must
// release one term before it acquires the next.
func (l *Lease) Acquire(ctx context.Context) *Term {
	if l.peers.Alone() {
		return &Term{}
	}
	// The random delay keeps nodes that wake together from splitting the votes.
	spread := pause.Backoff{First: l.duration / 100, Max: l.duration / 6}
	for l.voter.awaitFree(ctx) && pause.For(ctx.Done(), rand.N(spread.Next())) {
		t := &Term{lease: l, claim: claim{Node: l.peers.Self().Name, Term: time.Now().UnixNano()}, began: time.Now()}
		if !l.voter.promise(t.claim) {
			spread.Reset()
			continue
		}
		if t.extend(ctx) {
			t.keep()
			return t
		}
		t.giveBack()
	}
	return nil
}

// Term is one period of holding the lease. On a standalone server it never expires.
type Term struct {
	lease *Lease // nil on a standalone server
	claim claim
	began time.Time
	ends  atomic.Int64 // nanoseconds after began

	stop  context.CancelFunc
	ended chan struct{}
}

// Valid reports whether no other node can have acquired the lease so far. Once false, it stays so.
func (t *Term) Valid() bool {
	if t.lease == nil {
		return true
	}
	ends := t.ends.Load()
	if time.Since(t.began) < time.Duration(ends) {
		return true
	}
	return !t.ends.CompareAndSwap(ends, expired) && t.Valid() // unless it was extended meanwhile
}

// expired is the value of Term.ends that can no longer be extended.
const expired = -1

// Done is closed soon after the term has expired.
func (t *Term) Done() <-chan struct{} { return t.ended }

// Release ends the term, so that another node can take over at once.
func (t *Term) Release() {
	if t.lease == nil {
		return
	}
	t.stop()
	<-t.ended
	t.giveBack()
}

func (t *Term) giveBack() {
	t.ends.Store(expired)
	t.lease.voter.release(t.claim)
	t.lease.peers.Tell(t.lease.name, t.claim)
}

// keep extends the term in the background until it expires or is released.
func (t *Term) keep() {
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	t.ended = make(chan struct{})
	go func() {
		defer close(t.ended)
		for pause.For(ctx.Done(), t.lease.duration/6) && t.Valid() {
			t.extend(ctx)
		}
	}()
}

// extend asks for votes, and reports whether a majority has extended the term.
func (t *Term) extend(ctx context.Context) bool {
	l := t.lease
	asked := time.Since(t.began)
	votes := 0
	if l.vote(t.claim) {
		votes++
	}
	peers.RequestEach(ctx, l.peers, l.name, t.claim, func(_ string, promised bool) bool {
		if promised {
			votes++
		}
		return votes < l.majority
	})
	const clockDrift = 20 // a twentieth
	ends := t.ends.Load()
	return votes >= l.majority && ends != expired && t.ends.CompareAndSwap(ends, int64(asked+l.duration-l.duration/clockDrift))
}
