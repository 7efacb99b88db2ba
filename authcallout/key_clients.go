package authcallout

import (
	"sync"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
)

// live is which clients hold permissions of which named key. nats-server tells
// nobody here when one leaves: who has left is forgotten when there are twice as
// many as were alive the last time. A client is named with its server: another server
// in the same process counts its clients from the beginning. Safe for concurrent use.
type keyClientTracker struct {
	mu   sync.Mutex // guards what follows
	keys map[string]*keyClients
}

// holders are the clients of one key.
type keyClients struct {
	key            keyring.Key
	clients        map[session.Key]struct{}
	sweepThreshold int // this many clients are looked through
}

// ended is a key that is no longer, and who held it.
type revokedKey struct {
	key     keyring.Key
	clients []session.Key
}

const minSweepThreshold = 16

// add notes that the client gets the key's permissions.
func (l *keyClientTracker) add(key keyring.Key, client session.Key, isConnected func(session.Key) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys == nil {
		l.keys = map[string]*keyClients{}
	}
	// By everything that the key is: the same seed may come back as another.
	id := string(key.Name) + " " + string(key.Role) + " " + key.Public + " " + joinCategories(key)
	h := l.keys[id]
	if h == nil {
		h = &keyClients{key: key, clients: map[session.Key]struct{}{}, sweepThreshold: minSweepThreshold}
		l.keys[id] = h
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

func joinCategories(key keyring.Key) string {
	all := ""
	for _, c := range key.Categories {
		all += string(c) + ","
	}
	return all
}

// take removes and returns the keys that holds says no longer hold.
func (l *keyClientTracker) removeInvalid(isValid func(keyring.Key) bool) []revokedKey {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []revokedKey
	for id, h := range l.keys {
		if isValid(h.key) {
			continue
		}
		delete(l.keys, id)
		e := revokedKey{key: h.key}
		for c := range h.clients {
			e.clients = append(e.clients, c)
		}
		list = append(list, e)
	}
	return list
}
