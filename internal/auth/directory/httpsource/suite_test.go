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

func TestATeamsBackEndIsADirectory(t *testing.T) {
	t.Parallel()
	directorytest.RunExternal(t, directorytest.Acknowledged, func(t *testing.T) directorytest.Backend {
		b := newTeam(t)
		clear(b.rows)
		return b
	})
}

func (b *team) Source(t *testing.T) directorytest.Source {
	s := b.source()
	b.set(func() { b.tells = s })
	return s
}

// change changes the rows, and tells of it unless the team is down.
func (b *team) change(id status.ConversationID, change func()) {
	b.t.Helper()
	down := false
	b.set(func() { change(); down = b.answer != nil })
	if !down {
		testkit.Must(b.t, b.Notify(`{"conversation":"`+string(id)+`"}`))
	}
}

func (b *team) Put(id status.ConversationID, categories ...string) {
	b.change(id, func() { b.rows[id] = &row{categories: categories} })
}

func (b *team) Delete(id status.ConversationID) { b.change(id, func() { delete(b.rows, id) }) }

func (b *team) Grant(id status.ConversationID, user status.UserID) {
	b.change(id, func() { b.rows[id].members = append(b.rows[id].members, user) })
}

func (b *team) Revoke(id status.ConversationID, user status.UserID) {
	b.change(id, func() {
		b.rows[id].members = slices.DeleteFunc(b.rows[id].members, func(u status.UserID) bool { return u == user })
	})
}

func (b *team) Notify(text string) error {
	var to *httpsource.Source
	b.set(func() { to = b.tells })
	if to == nil {
		return nil // nobody is there yet
	}
	return to.Hear(change(b.t, secret, rand.Text(), text), []byte(text))
}

// Down is what a proxy says when the application behind it is gone.
func (b *team) HoldSlow() func() {
	b.slow.Lock()
	return b.slow.Unlock
}

func (b *team) Down() {
	b.set(func() { b.asked = nil })
	b.answers(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
}

// Up waits until that was noticed: the suite asks less, so one of these was a trial.
func (b *team) Up(meanwhile func()) {
	b.t.Helper()
	testkit.Eventually(b.t, "it is asked again and again", func() (noticed bool) { b.set(func() { noticed = len(b.asked) > 5 }); return noticed })
	meanwhile()
	b.answers(nil)
}
