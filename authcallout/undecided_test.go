package authcallout_test

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// staleKeyring is the keyring of a partitioned node, which has missed the creation of a key.
type staleKeyring struct{}

func (staleKeyring) Current(context.Context) error         { return errors.New("no leader") }
func (staleKeyring) ByPublic(string) (keyring.Key, bool)   { return keyring.Key{}, false }
func (staleKeyring) Connected(keyring.Key, string, uint64) {}

func TestStaleKeyringRefusesNoKey(t *testing.T) {
	t.Parallel()
	r := &keyFixture{fixture: &fixture{sessions: session.NewRegistry()}}
	r.engine, r.keys = startEngine(t, fixtureOptions{})
	named := &authcallout.NamedKeys{Keyring: staleKeyring{}, Connections: r.engine}
	r.serve(t, enginetest.Connect(t, r.engine, natsconf.ComponentCallout), fixtureOptions{named: named})
	key, _ := newUserKey(t)
	if _, err := r.login(t, key); err == nil || errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("got %v, want an error after which clients try again", err)
	}
}
