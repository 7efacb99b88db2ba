package identity

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Transient errors for tokens that cannot be verified right now.
var (
	errNoKeys      = errors.New("the issuer's key set could not be fetched")
	errNotYetKnown = errors.New("the token's key is not in the cached key set of its issuer, and it is too soon to fetch the set again")
)

// noWaitKey is the context key set by WithoutKeyFetchWait.
type noWaitKey struct{}

// WithoutKeyFetchWait returns a context with which Verify does not wait for a key set fetch.
// Use it where waiting would block other work.
func WithoutKeyFetchWait(ctx context.Context) context.Context {
	return context.WithValue(ctx, noWaitKey{}, true)
}

func isNoWait(ctx context.Context) bool { return ctx.Value(noWaitKey{}) != nil }

// remoteSource holds the keys that an issuer publishes. One goroutine fetches them at startup,
// periodically, and when a token names an unknown key, but at most once per cooldown. Tokens
// with a known key never wait. Other tokens either wait for the fetch that they trigger or get
// a transient error.
type remoteSource struct {
	keySource
	name       string // issuer name
	host       string // for the log
	jwks       JWKS
	algorithms []jwk.Algorithm
	read       func(context.Context) ([]byte, error) // downloads the raw key set
	log        *slog.Logger
	wake       chan struct{} // signals that nextFetch changed

	// Used only by the fetching goroutine.
	lastSuccess time.Time
	failed      bool // a fetch has failed since lastSuccess

	mu        sync.Mutex // guards the fields below
	lastFetch time.Time  // when the last fetch started
	nextFetch time.Time
	running   bool
	round     *fetchRound // the running fetch, or else the next one
}

// fetchRound represents one fetch.
type fetchRound struct {
	done chan struct{} // closed when the fetch finishes
	err  error         // valid once done is closed
}

func newFetchRound() *fetchRound { return &fetchRound{done: make(chan struct{})} }

func newRemoteSource(o Issuer, log *slog.Logger) *remoteSource {
	return &remoteSource{
		name: o.Name, jwks: o.JWKS, algorithms: o.Algorithms, log: log, wake: make(chan struct{}, 1), round: newFetchRound(),
		read: o.setReader(), host: httpclient.Host(cmp.Or(o.JWKS.URL, o.Name)),
	}
}

// run fetches the key set on schedule until ctx is done.
func (r *remoteSource) run(ctx context.Context) {
	for {
		timer := time.NewTimer(time.Until(r.next()))
		select {
		case <-timer.C:
			r.fetchOnce(ctx)
		case <-r.wake:
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

func (r *remoteSource) next() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nextFetch
}

// fetchOnce fetches the key set, applies it and schedules the next fetch.
func (r *remoteSource) fetchOnce(ctx context.Context) {
	r.mu.Lock()
	r.lastFetch = time.Now()
	r.running = true
	r.mu.Unlock()

	all, skipped, err := fetch(ctx, r.read, r.algorithms)
	if ctx.Err() != nil {
		err = ctx.Err()
	} else {
		r.applyFetch(all, skipped, err)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = false
	r.nextFetch = r.lastFetch.Add(r.jwks.Refresh)
	if earliest := r.lastFetch.Add(r.jwks.Cooldown); err != nil && earliest.Before(r.nextFetch) {
		r.nextFetch = earliest
	}
	r.round.err = err
	close(r.round.done)
	r.round = newFetchRound()
}

// applyFetch updates the keys from a fetch result and logs any change.
func (r *remoteSource) applyFetch(all []*jwk.Key, skipped []error, err error) {
	now := time.Now()
	if err != nil {
		if !r.failed {
			r.failed = true
			r.log.Warn("cannot fetch an issuer's key set; keeping the last one", "issuer", r.name, "host", r.host, "keys", len(r.keys()), "for", r.jwks.MaxStale, "error", err)
		}
		if len(r.keys()) > 0 && now.Sub(r.lastSuccess) >= r.jwks.MaxStale {
			r.replace(nil)
			r.log.Error("an issuer's cached key set has expired; its tokens are rejected until it can be fetched", "issuer", r.name, "host", r.host, "error", err)
		}
		return
	}
	firstSuccess := r.failed || r.lastSuccess.IsZero()
	r.lastSuccess = now
	r.failed = false
	added, removed := r.replace(all)
	if added == 0 && removed == 0 && !firstSuccess {
		return
	}
	r.log.Info("fetched an issuer's key set", "issuer", r.name, "host", r.host, "keys", len(all), "new keys", added, "ended keys", removed)
	if len(all) == 0 {
		r.log.Warn("an issuer's key set has no usable key: its tokens are rejected", "issuer", r.name, "host", r.host, "algorithms", r.algorithms)
	}
	if len(skipped) > 0 && (added+removed > 0 || len(all) == 0) {
		r.log.Info("ignoring unusable keys in an issuer's key set", "issuer", r.name, "host", r.host, "keys", len(skipped), "first", skipped[0])
	}
}

// awaitFetch waits for a fetch that might contain a missing key. conclusive is true if that
// fetch started after the call, in which case a key that is still missing is unknown to the
// issuer too. Errors are transient.
func (r *remoteSource) awaitFetch(ctx context.Context) (conclusive bool, err error) {
	round, conclusive := r.requestFetch(isNoWait(ctx))
	if round == nil || isNoWait(ctx) {
		return false, errNotYetKnown
	}
	select {
	case <-round.done:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if round.err != nil {
		return false, errNoKeys
	}
	return conclusive, nil
}

// requestFetch returns the running fetch, or starts one if the cooldown allows it; otherwise it
// returns nil. The boolean reports whether the fetch starts after the call.
//
// During the cooldown, only noWait callers schedule a later fetch. A token is conclusively
// rejected only by a fetch that starts after it arrives. If waiting callers scheduled fetches
// too, a retrying client would always land in a new cooldown and never get a final error.
func (r *remoteSource) requestFetch(noWait bool) (*fetchRound, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running {
		return r.round, false
	}
	now := time.Now()
	earliest := now
	if !r.lastFetch.IsZero() {
		earliest = r.lastFetch.Add(r.jwks.Cooldown)
	}
	if earliest.After(now) && !noWait {
		return nil, false
	}
	if earliest.Before(r.nextFetch) {
		r.nextFetch = earliest
		pause.Wake(r.wake)
	}
	if earliest.After(now) {
		return nil, false
	}
	return r.round, true
}
