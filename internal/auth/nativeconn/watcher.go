// Package nativeconn disconnects the clients of nats-server's own WebSocket listener that lose
// access. Their permissions cannot change while they are connected, so they must log in again.
// The callout adds the clients of its node, and app reports the changes. For the clients of the
// gateway, see package access.
package nativeconn

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

const (
	maxLookups    = 64
	lookupTimeout = 5 * time.Second
	// retryDelay follows a failed lookup. Access is not known to be lost, so the client stays.
	retryDelay = time.Second
	// recheckInterval applies to an external directory. nats-server cannot hold back a status until access
	// is confirmed, so a client is checked even while it receives nothing.
	recheckInterval = directory.ConfirmedFor - 500*time.Millisecond
	// sweepInterval is how often closed connections are forgotten.
	sweepInterval = 10 * time.Second
	// minScanInterval batches a series of changes into one pass over the clients.
	minScanInterval = 20 * time.Millisecond
)

// Deps holds the dependencies of a Watcher. All are required.
type Deps struct {
	Directory interface {
		Admits(context.Context, status.ConversationID, status.UserID) (bool, error)
	}
	Revocations interface {
		Blocked(status.UserID) (revocation.Entry, bool)
		Revoked(user status.UserID, id string, issued time.Time) bool
	}
	Connections interface {
		Alive(serverID string, clientID uint64) bool
		Disconnect(serverID string, clientID uint64)
	}
	// IsDirectoryExternal means that access may end without a report.
	IsDirectoryExternal bool
	Logger              *slog.Logger
}

// client is one login. Its fields do not change.
type client struct {
	key      session.Key
	identity identity.Identity
	user     string                           // as a directory.SpellingKey
	granted  map[status.ConversationID]string // likewise
}

// lookup is a question for the directory.
type lookup struct {
	client       *client
	conversation status.ConversationID
}

// changes are the directory's changes since the last scan, by directory.SpellingKey.
type changes struct {
	all                  bool
	users, conversations map[string]bool
}

func newChanges() changes {
	return changes{users: map[string]bool{}, conversations: map[string]bool{}}
}

// Watcher tracks the clients of one node. It is safe for concurrent use.
type Watcher struct {
	deps                  Deps
	tasks                 lifecycle.Group
	wakeScan, wakeLookups chan struct{}
	generation            atomic.Uint64
	rechecks              *pause.Stagger[*client] // empty unless the directory is external

	mu      sync.Mutex // guards the fields below
	clients map[session.Key]*client
	changes changes
	lookups map[lookup]struct{} // not yet started
}

// New returns a Watcher that is not yet started.
func New(deps Deps) *Watcher {
	w := &Watcher{
		deps: deps, wakeScan: make(chan struct{}, 1), wakeLookups: make(chan struct{}, 1),
		clients: map[session.Key]*client{}, changes: newChanges(), lookups: map[lookup]struct{}{},
	}
	w.rechecks = pause.NewStagger(recheckInterval, w.recheck)
	return w
}

// Start begins to act on changes.
func (w *Watcher) Start(context.Context) error {
	w.tasks.Go(w.runScans)
	w.tasks.Go(w.runLookups)
	w.tasks.Go(w.rechecks.Run)
	w.tasks.Every(sweepInterval, w.sweep)
	return nil
}

// Stop returns when all goroutines have ended.
func (w *Watcher) Stop(context.Context) error {
	w.rechecks.Stop()
	w.tasks.Stop()
	return nil
}

// Generation counts the changes reported so far. Read it before deciding a login, and pass it to Add.
func (w *Watcher) Generation() uint64 { return w.generation.Load() }

// Add watches a connection, replacing its earlier login. If anything has changed since generation,
// the login is checked again.
func (w *Watcher) Add(key session.Key, id identity.Identity, conversations []status.ConversationID, generation uint64) {
	c := &client{key: key, identity: id, user: directory.SpellingKey(string(id.User)), granted: map[status.ConversationID]string{}}
	for _, conversation := range conversations {
		c.granted[conversation] = directory.SpellingKey(string(conversation))
	}
	w.mu.Lock()
	w.clients[key] = c
	w.mu.Unlock()
	if w.deps.IsDirectoryExternal {
		w.rechecks.Add(directory.TurnOf(id.User), c)
	}
	if w.Generation() != generation {
		w.check(c, changes{all: true})
	}
}

// recheck queues the lookups of all of c's conversations, for as long as c is watched.
func (w *Watcher) recheck(c *client) {
	if !w.watches(c) {
		w.rechecks.Remove(directory.TurnOf(c.identity.User), c)
		return
	}
	for conversation := range c.granted {
		w.queue(lookup{c, conversation})
	}
}

// RevocationsChanged reports that a user was blocked or a token revoked. It does not block.
func (w *Watcher) RevocationsChanged() {
	w.generation.Add(1)
	pause.Wake(w.wakeScan)
}

// DirectoryChanged reports a change of access. It does not block.
func (w *Watcher) DirectoryChanged(change directory.Change) {
	w.generation.Add(1)
	w.mu.Lock()
	w.changes.all = w.changes.all || change.Everything()
	if change.User != "" {
		w.changes.users[directory.SpellingKey(string(change.User))] = true
	}
	if change.Conversation != "" {
		w.changes.conversations[directory.SpellingKey(string(change.Conversation))] = true
	}
	w.mu.Unlock()
	pause.Wake(w.wakeScan)
}

func (w *Watcher) await(wake <-chan struct{}) bool {
	select {
	case <-wake:
		return true
	case <-w.tasks.Done():
		return false
	}
}

// runScans never waits for the directory, so that a slow one does not delay a block.
func (w *Watcher) runScans() {
	for w.await(w.wakeScan) {
		w.mu.Lock()
		changed := w.changes
		clients := slices.Collect(maps.Values(w.clients))
		w.changes = newChanges()
		w.mu.Unlock()
		for _, c := range clients {
			w.check(c, changed)
		}
		pause.For(w.tasks.Done(), minScanInterval)
	}
}

// check disconnects c if its token no longer counts, or else queues the lookups that changed calls for.
func (w *Watcher) check(c *client, changed changes) {
	id := c.identity
	if _, blocked := w.deps.Revocations.Blocked(id.User); blocked {
		w.disconnect(c, "the user is blocked")
		return
	}
	if w.deps.Revocations.Revoked(id.User, id.TokenID, id.Issued) {
		w.disconnect(c, "the token is revoked")
		return
	}
	all := changed.all || changed.users[c.user]
	for conversation, key := range c.granted {
		if all || changed.conversations[key] {
			w.queue(lookup{c, conversation})
		}
	}
}

func (w *Watcher) queue(l lookup) {
	w.mu.Lock()
	w.lookups[l] = struct{}{}
	w.mu.Unlock()
	pause.Wake(w.wakeLookups)
}

func (w *Watcher) runLookups() {
	slots := make(chan struct{}, maxLookups)
	for w.await(w.wakeLookups) {
		w.mu.Lock()
		lookups := w.lookups
		w.lookups = map[lookup]struct{}{}
		w.mu.Unlock()
		for l := range lookups {
			slots <- struct{}{}
			started := w.tasks.Go(func() {
				defer func() { <-slots }()
				w.lookUp(l)
			})
			if !started {
				return
			}
		}
	}
}

func (w *Watcher) lookUp(l lookup) {
	if !w.watches(l.client) {
		return
	}
	ctx, cancel := context.WithTimeout(w.tasks.Context(), lookupTimeout)
	defer cancel()
	ctx = credential.With(ctx, &l.client.identity.Conversations)
	switch admitted, err := w.deps.Directory.Admits(ctx, l.conversation, l.client.identity.User); {
	case err != nil && w.deps.IsDirectoryExternal: // the next recheck repeats it
	case err != nil:
		time.AfterFunc(retryDelay, func() { w.queue(l) })
	case !admitted:
		w.disconnect(l.client, "the user lost access to a conversation")
	}
}

func (w *Watcher) watches(c *client) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.clients[c.key] == c
}

// forget reports whether c was still the login of its connection.
func (w *Watcher) forget(c *client) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	current := w.clients[c.key] == c
	if current {
		delete(w.clients, c.key)
	}
	return current
}

// disconnect logs the reason, because nats-server gives the client none.
func (w *Watcher) disconnect(c *client, reason string) {
	if w.forget(c) && w.deps.Connections.Alive(c.key.ServerID, c.key.ClientID) {
		w.deps.Connections.Disconnect(c.key.ServerID, c.key.ClientID)
		w.deps.Logger.Info("disconnected a client of the native WebSocket listener", "user", string(c.identity.User), "reason", reason)
	}
}

func (w *Watcher) sweep() {
	w.mu.Lock()
	clients := slices.Collect(maps.Values(w.clients))
	w.mu.Unlock()
	for _, c := range clients {
		if !w.deps.Connections.Alive(c.key.ServerID, c.key.ClientID) {
			w.forget(c)
		}
	}
}
