package bearer

import (
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// Peek returns the key of the request's token as far as this node knows it. It neither blocks
// nor counts a failure. Use it to choose which limits apply, never to grant access.
func (a *Authenticator) Peek(r *http.Request) (keyring.Key, bool) {
	token, _, repeated := httpapi.BearerToken(r)
	name, wellFormed := keys.TokenName(token)
	if !wellFormed || repeated != nil {
		return keyring.Key{}, false
	}
	id, ok := a.lookUp(keyring.Name(name), keys.HashToken(token))
	return id.Key, ok
}
