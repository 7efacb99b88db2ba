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
func (v *Verifier) Remembered() (tokens, bytes int) {
	v.verified.mu.Lock()
	defer v.verified.mu.Unlock()
	for _, e := range v.verified.old {
		bytes += e.bytes()
	}
	return len(v.verified.young) + len(v.verified.old), bytes + v.verified.bytes
}

// Forget has every token verified again.
func (v *Verifier) Forget() {
	v.verified.mu.Lock()
	defer v.verified.mu.Unlock()
	clear(v.verified.young)
	v.verified.bytes = 0
}
