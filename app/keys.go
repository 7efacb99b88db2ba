package app

import (
	"context"
	"errors"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startKeyring loads the named keys.
func (a *App) startKeyring(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentKeys)
	if err != nil {
		return err
	}
	a.keyring = keyring.New(nc, keyring.Options{
		Sync:          a.durable.Sync,
		CheckWritable: a.storageCheck(engine.BucketStream(engine.BucketKeys)), Peers: clusteradmin.PeerWriters(a.peers, engine.BucketKeys), Logger: a.log,
	})
	a.bearer = a.newBearer()
	a.keyGuard = a.newKeyGuard()
	if err := a.steps.start(ctx, a.keyring, "stop the keyring"); err != nil {
		return err
	}
	a.startKeyGuard()
	return a.bearer.Start(ctx)
}

// namedKeys returns the callout's dependencies for authorizing named keys.
func (a *App) namedKeys() *authcallout.NamedKeys {
	named := &authcallout.NamedKeys{Keyring: a.keyGuard, Connections: a.engine, Patterns: map[string]authcallout.Pattern{}}
	for _, name := range keyring.Patterns() {
		account, permissions, err := a.engine.Pattern(name)
		if err != nil {
			a.log.Warn("named keys of this kind are unavailable", "kind", name, "error", err)
			continue
		}
		named.Patterns[name] = authcallout.Pattern{Account: account, Permissions: permissions}
	}
	return named
}

var errExternalKeys = errors.New("callout { external: true } is set, so your authorization service handles every key that is not in nats.conf")

// checkKeyUsable returns an error if nats.conf has no permissions for this kind of key, or if
// an external callout would handle its login.
func (a *App) checkKeyUsable(k keyring.Key) error {
	if a.opts.ExternalCallout && k.TokenHash == "" { // bearer tokens bypass the callout
		return errExternalKeys
	}
	_, _, err := a.engine.Pattern(k.Pattern())
	return err
}

// builtInKeys returns the keys in DIR/keys that operators and services connect with.
func (a *App) builtInKeys() ([]adminservice.BuiltInKey, error) {
	var list []adminservice.BuiltInKey
	for _, k := range []struct {
		name string
		pair nkeys.KeyPair
	}{{"operator", a.keys.Operator}, {"service", a.keys.Service}, {"system", a.keys.System}} {
		public, err := k.pair.PublicKey()
		if err != nil {
			return nil, err
		}
		list = append(list, adminservice.BuiltInKey{Name: k.name, Role: k.name, Public: public})
	}
	return list, nil
}
