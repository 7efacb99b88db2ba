package app

import (
	"github.com/statuswire/statuswire/gateway"
	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// newBearer returns the authenticator of keys' tokens, for a keyring that has not started.
func (a *App) newBearer() *bearer.Authenticator {
	opts := bearer.Options{
		Keys:     a.keys,
		Dir:      keys.Dir(a.opts.DataDir),
		Failures: gateway.KeyFailures{Gateway: func() *gateway.Gateway { return a.gateway }},
		Logger:   a.log,
	}
	if dir := keys.Location(a.opts.DataDir); dir != opts.Dir {
		opts.ReadOnlyDir = dir
	}
	return bearer.New(a.keyring, opts)
}
