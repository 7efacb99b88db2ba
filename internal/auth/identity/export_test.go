package identity

import "context"

// ErrNotYetKnown and ErrNoKeys are why a token cannot be judged just now.
var (
	ErrNotYetKnown = errNotYetKnown
	ErrNoKeys      = errNoKeys
)

// FetchTimeout bounds a fetch.
const FetchTimeout = fetchTimeout

// SetFetch has the key sets of all issuers come from f, before Start.
func (v *Verifier) SetFetch(f func(context.Context) ([]byte, error)) {
	for _, is := range v.issuers {
		if is.remote != nil {
			is.remote.read = f
		}
	}
}

// Remembered is how many tokens are not verified again, and about what they take.
func (v *Verifier) CacheSize() (tokens, bytes int) {
	v.cache.mu.Lock()
	defer v.cache.mu.Unlock()
	for _, e := range v.cache.old {
		bytes += e.bytes()
	}
	return len(v.cache.young) + len(v.cache.old), bytes + v.cache.bytes
}

// Forget has every token verified again.
func (v *Verifier) ClearCache() {
	v.cache.mu.Lock()
	defer v.cache.mu.Unlock()
	clear(v.cache.young)
	v.cache.bytes = 0
}
