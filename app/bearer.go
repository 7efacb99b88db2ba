package app

import (
	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// newBearer returns the authenticator for the bearer tokens of keys. Call it before the keyring
// starts.
func (a *App) newBearer() *bearer.Authenticator {
	opts := bearer.Options{
		Keys:     a.keys,
		Dir:      keys.Dir(a.opts.DataDir),
		Failures: gateway.KeyFailures{Gateway: func() *gateway.Gateway { return a.gateway }},
		Logger:   a.log,

		EmbeddedToken: a.embedded.token,
	}
	if dir := keys.Location(a.opts.DataDir); dir != opts.Dir {
		opts.ReadOnlyDir = dir
	}
	return bearer.New(a.keyring, opts)
}
