package identity

import "context"

// Transient verification errors, exported for tests.
var (
	ErrNotYetKnown = errNotYetKnown
	ErrNoKeys      = errNoKeys
)

// FetchTimeout exports fetchTimeout for tests.
const FetchTimeout = fetchTimeout

// SetFetch makes all issuers fetch their key sets from f. Call it before Start.
func (v *Verifier) SetFetch(f func(context.Context) ([]byte, error)) {
	for _, is := range v.issuers {
		if is.remote != nil {
			is.remote.read = f
		}
	}
}

// CacheSize returns the number of cached tokens and their approximate size.
func (v *Verifier) CacheSize() (tokens, bytes int) {
	v.cache.mu.Lock()
	defer v.cache.mu.Unlock()
	for _, e := range v.cache.old {
		bytes += e.bytes()
	}
	return len(v.cache.young) + len(v.cache.old), bytes + v.cache.bytes
}

// ClearCache drops the young generation of cached tokens, so that they are verified again.
func (v *Verifier) ClearCache() {
	v.cache.mu.Lock()
	defer v.cache.mu.Unlock()
	clear(v.cache.young)
	v.cache.bytes = 0
}
