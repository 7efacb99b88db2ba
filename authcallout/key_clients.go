package authcallout

import (
	"fmt"
	"sync"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
)

// keyClientTracker records which clients are logged in with each named key. nats-server does
// not report disconnects here, so closed clients are swept when a key's client count has
// doubled since the last sweep. Clients are identified by server id and client id, because
// client ids start over when the server restarts. It is safe for concurrent use.
type keyClientTracker struct {
	mu   sync.Mutex // guards the fields below
	keys map[string]*keyClients
}

// keyClients is the set of clients logged in with one key.
type keyClients struct {
	key            keyring.Key
	clients        map[session.Key]struct{}
	sweepThreshold int // client count that triggers the next sweep
}

// revokedKey is a key that is no longer valid, with the clients that used it.
type revokedKey struct {
	key     keyring.Key
	clients []session.Key
}

const minSweepThreshold = 16

// add records that the client is logging in with the key.
func (t *keyClientTracker) add(key keyring.Key, client session.Key, isConnected func(session.Key) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys == nil {
		t.keys = map[string]*keyClients{}
	}
	// Include the name, role and categories, because the same seed may be registered again as a
	// different key.
	id := fmt.Sprintf("%s %s %s %s", key.Name, key.Role, key.Public, key.Categories)
	h := t.keys[id]
	if h == nil {
		h = &keyClients{key: key, clients: map[session.Key]struct{}{}, sweepThreshold: minSweepThreshold}
		t.keys[id] = h
	}
	if len(h.clients) >= h.sweepThreshold {
		for c := range h.clients {
			if !isConnected(c) {
				delete(h.clients, c)
			}
		}
		h.sweepThreshold = max(minSweepThreshold, 2*len(h.clients))
	}
	h.clients[client] = struct{}{}
}

// removeInvalid removes and returns the keys for which isValid returns false.
func (t *keyClientTracker) removeInvalid(isValid func(keyring.Key) bool) []revokedKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []revokedKey
	for id, h := range t.keys {
		if isValid(h.key) {
			continue
		}
		delete(t.keys, id)
		e := revokedKey{key: h.key}
		for c := range h.clients {
			e.clients = append(e.clients, c)
		}
		list = append(list, e)
	}
	return list
}
