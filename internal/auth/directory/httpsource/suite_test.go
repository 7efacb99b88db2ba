package httpsource_test

import (
	"crypto/rand"
	"net/http"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/testutil/directorytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestDirectoryConformance(t *testing.T) {
	t.Parallel()
	directorytest.RunExternal(t, directorytest.Acknowledged, func(t *testing.T) directorytest.Backend {
		b := newFakeBackend(t)
		clear(b.rows)
		return b
	})
}

func (b *fakeBackend) Source(t *testing.T) directorytest.Source {
	s := b.newSource()
	b.set(func() { b.source = s })
	return s
}

// change modifies the rows and sends a notification unless the backend is down.
func (b *fakeBackend) change(id status.ConversationID, change func()) {
	b.t.Helper()
	down := false
	b.set(func() { change(); down = b.handler != nil })
	if !down {
		testkit.Must(b.t, b.Notify(`{"conversation":"`+string(id)+`"}`))
	}
}

func (b *fakeBackend) Put(id status.ConversationID, categories ...string) {
	b.change(id, func() { b.rows[id] = &row{categories: categories} })
}

func (b *fakeBackend) Delete(id status.ConversationID) { b.change(id, func() { delete(b.rows, id) }) }

func (b *fakeBackend) Grant(id status.ConversationID, user status.UserID) {
	b.change(id, func() { b.rows[id].members = append(b.rows[id].members, user) })
}

func (b *fakeBackend) Revoke(id status.ConversationID, user status.UserID) {
	b.change(id, func() {
		b.rows[id].members = slices.DeleteFunc(b.rows[id].members, func(u status.UserID) bool { return u == user })
	})
}

func (b *fakeBackend) Notify(text string) error {
	var to *httpsource.Source
	b.set(func() { to = b.source })
	if to == nil {
		return nil // no source yet
	}
	return to.HandleWebhook(signedHeader(b.t, secret, rand.Text(), text), []byte(text))
}

// HoldSlow blocks lookups of directorytest.Slow until the returned function is called.
func (b *fakeBackend) HoldSlow() func() {
	b.slow.Lock()
	return b.slow.Unlock
}

func (b *fakeBackend) Down() {
	b.set(func() { b.requests = nil })
	b.setHandler(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
}

// Up waits until the outage was detected before it restores the backend. The suite makes at
// most five lookups, so any further request is a probe.
func (b *fakeBackend) Up(whileDown func()) {
	b.t.Helper()
	testkit.Eventually(b.t, "the backend is probed repeatedly", func() (noticed bool) { b.set(func() { noticed = len(b.requests) > 5 }); return noticed })
	whileDown()
	b.setHandler(nil)
}
