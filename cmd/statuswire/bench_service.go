package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// connectService logs in with the service key. onDenied is called if the server later denies a
// publish, because a denied publish gets no reply.
func (c *benchCommand) connectService(url string, options []nats.Option, onDenied func(error)) (*nats.Conn, error) {
	file := cmp.Or(c.ServiceKey, keys.ServiceFile(c.Data))
	login, err := serviceLogin(file)
	if err != nil {
		return nil, err
	}
	// The seed does not reveal whether the key is built-in or named, so try both inbox
	// prefixes.
	inboxes := []string{strings.TrimSuffix(nats.InboxPrefix, ".")}
	if name, err := keyring.ParseName(strings.TrimSuffix(filepath.Base(file), ".nk")); err == nil {
		inboxes = append(inboxes, name.InboxPrefix())
	}
	for _, inbox := range inboxes {
		var chosen atomic.Bool
		nc, err := nats.Connect(url, append([]nats.Option{
			nats.Name("statuswire bench"), login, nats.CustomInboxPrefix(inbox), nats.Timeout(dialTimeout), nats.NoReconnect(),
			nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
				if chosen.Load() && errors.Is(err, nats.ErrPermissionViolation) {
					onDenied(fmt.Errorf("the service key may not publish the category engine to conversations that begin with bench-: %w", err))
				}
			}),
		}, options...)...)
		if err != nil {
			return nil, fmt.Errorf("cannot connect to the NATS port as a service: %w", err)
		}
		if err = tryInbox(nc); err == nil {
			chosen.Store(true)
			return nc, nil
		}
		nc.Close()
		if !errors.Is(err, nats.ErrPermissionViolation) {
			return nil, fmt.Errorf("cannot subscribe as a service: %w", err)
		}
	}
	return nil, errors.New("the service key cannot receive replies: use service.nk, or a named service key in a file called NAME.nk")
}

// tryInbox returns the server's error if the connection may not subscribe to its inbox.
func tryInbox(nc *nats.Conn) error {
	sub, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return err
	}
	return cmp.Or(nc.Flush(), nc.LastError(), sub.Unsubscribe())
}

func serviceLogin(file string) (nats.Option, error) {
	seed, err := safefile.ReadSecretFile(file)
	if err != nil {
		return nil, fmt.Errorf("the service key cannot be read: %w", safefile.PathCause(err))
	}
	pair, err := nkeys.ParseDecoratedUserNKey(seed)
	if err != nil {
		return nil, fmt.Errorf("the service key is not an nkey seed: %w", err)
	}
	public, err := pair.PublicKey()
	return nats.Nkey(public, pair.Sign), err
}
