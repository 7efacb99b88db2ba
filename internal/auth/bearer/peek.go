package bearer

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// Peek returns the key of the request's token as far as this node knows it. It neither blocks
// nor counts a failure. Use it to choose which limits apply, never to grant access.
func (a *Authenticator) Peek(r *http.Request) (keyring.Key, bool) {
	token := tokenOf(r)
	name, wellFormed := keys.TokenName(token)
	if !wellFormed || len(r.Header["Authorization"]) > 1 {
		return keyring.Key{}, false
	}
	id, ok := a.lookUp(keyring.Name(name), keys.HashToken(token))
	return id.Key, ok
}
