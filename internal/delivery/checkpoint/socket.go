package checkpoint

import (
	"crypto/rand"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// Channel is what a Phoenix client needs back when it rejoins a conversation. Its slices must
// not be modified once it has been saved.
type Channel struct {
	Categories []status.Category // subscribed
	Params     []status.Category // named in the params of the join
	// First is what the page named in its first subscribe_categories, which a join callback repeats.
	First    []status.Category
	Position streampos.Position // acknowledged; meaningless without categories
	// AtStart is true if the channel began without resuming, and the client has not acknowledged the status
	// that is marked so.
	AtStart bool
	// Merged lists the categories of each tab, if Claim has merged several. It is not stored.
	Merged [][]status.Category
}

// Channels holds the channels of one socket.
type Channels map[status.ConversationID]Channel

// Socket saves the channels of one open Phoenix socket. Such a client has no connection name and
// does not repeat its subscriptions, so it is recognized by its message refs instead; see Claim.
// A Socket is safe for concurrent use.
type Socket struct {
	store    *Store
	entry    *socketEntry
	client   string
	openedAt time.Time
}

// OpenSocket returns the Socket for a new connection. Only connections with the same user and
// client string continue each other. probe must ping the client, and call Answer if it responds.
func (s *Store) OpenSocket(user status.UserID, client string, probe func()) *Socket {
	return &Socket{store: s, entry: &socketEntry{key: Key{user, rand.Text()}, probe: probe}, client: client, openedAt: time.Now()}
}

// Save replaces the saved state. lastRef is the highest ref that the client has sent. Set urgent
// if the categories have changed; other changes are written periodically.
func (k *Socket) Save(lastRef uint64, channels Channels, urgent bool) {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	k.saveLocked(lastRef, channels, time.Time{}, urgent)
}

// Answer reports that the client has responded to a probe, so no new socket is its successor.
func (k *Socket) Answer() {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	state := k.entry.socketState
	state.answers++
	k.store.changeSocketLocked(k.entry, state, true)
}

// Close saves the final state for the client's next socket, unless that has already claimed it.
func (k *Socket) Close(lastRef uint64, channels Channels) {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	k.entry.probe = nil
	if !k.entry.isDeleted() {
		k.saveLocked(lastRef, channels, time.Now(), true)
	}
}

func (k *Socket) saveLocked(lastRef uint64, channels Channels, closedAt time.Time, urgent bool) {
	switch {
	case len(channels) > 0:
		k.store.changeSocketLocked(k.entry, socketState{
			client: k.client, lastRef: lastRef, channels: channels, openedAt: k.openedAt, closedAt: closedAt, answers: k.entry.answers,
		}, urgent)
	case !k.entry.isDeleted():
		k.store.deleteSocketLocked(k.entry)
	}
}
