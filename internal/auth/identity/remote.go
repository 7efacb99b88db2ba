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

// Why a token cannot be judged just now.
var (
	errNoKeys      = errors.New("the issuer's key set could not be fetched")
	errNotYetKnown = errors.New("the token's key is not in the cached key set of its issuer, and it is too soon to fetch the set again")
)

// hurried is the key of the value by which a context says to wait for no fetch.
type noWaitKey struct{}

// Hurried is a context with which Verify waits for no fetch: where those who do would
// stand in the way of others.
func WithoutKeyFetchWait(ctx context.Context) context.Context {
	return context.WithValue(ctx, noWaitKey{}, true)
}

func isNoWait(ctx context.Context) bool { return ctx.Value(noWaitKey{}) != nil }

// remote are the keys that an issuer publishes. One goroutine fetches them: at the
// start, regularly, and when a token names a key that is not there, but never sooner
// than the cooldown after the fetch before. Who has a key that is there waits for
// nothing; who does not waits for the fetch that its token may cause, or is told to try
// again.
type remoteSource struct {
	keySource
	name       string // of the issuer
	host       string // for the log
	jwks       JWKS
	algorithms []jwk.Algorithm
	read       func(context.Context) ([]byte, error) // the set as it is published
	log        *slog.Logger
	wake       chan struct{} // due was moved

	// Of the fetching goroutine alone.
	lastSuccess time.Time // when a set was last fetched
	failed      bool      // since then

	mu        sync.Mutex // guards what follows
	lastFetch time.Time  // the last fetch
	nextFetch time.Time  // the next
	running   bool
	round     *fetchRound // the one that is running, else the next
}

// round is one fetch.
type fetchRound struct {
	done chan struct{} // closed at its end
	err  error         // then
}

func newFetchRound() *fetchRound { return &fetchRound{done: make(chan struct{})} }

func newRemoteSource(o Issuer, log *slog.Logger) *remoteSource {
	return &remoteSource{
		name: o.Name, jwks: o.JWKS, algorithms: o.Algorithms, log: log, wake: make(chan struct{}, 1), round: newFetchRound(),
		read: o.setReader(), host: httpclient.Host(cmp.Or(o.JWKS.URL, o.Name)),
	}
}

// run fetches until ctx ends.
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

// once fetches the set, and takes it.
func (r *remoteSource) fetchOnce(ctx context.Context) {
	r.mu.Lock()
	r.lastFetch, r.running = time.Now(), true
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

// take replaces the keys by those of a fetch, and says what is new.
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
	r.lastSuccess, r.failed = now, false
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

// await returns when a set was fetched that a missing key might be in. It is conclusive
// when the fetch began after the call: then the key is unknown to the issuer too. The
// error is passing.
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

// ask has the set be fetched as soon as that may be, and returns nil when that is not now.
// Who can wait for a fetch causes none that is later: only a token that came before it
// learns from it that its key is none of the issuer's, and one that comes again and again
// would always find itself behind.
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
