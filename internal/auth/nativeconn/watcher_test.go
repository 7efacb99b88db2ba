package nativeconn_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/nativeconn"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// world holds facts such as "removed c1 ann", and records the disconnected clients.
type world struct {
	facts sync.Map

	mu           sync.Mutex
	disconnected []uint64
}

func (w *world) set(fact string) { w.facts.Store(fact, true) }

func (w *world) has(fact string) bool {
	_, ok := w.facts.Load(fact)
	return ok
}

func (w *world) Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	if w.has("hanging " + string(c)) {
		<-ctx.Done()
		return false, ctx.Err()
	}
	return !w.has("removed " + string(c) + " " + string(u)), nil
}

func (w *world) Blocked(u status.UserID) (revocation.Entry, bool) {
	return revocation.Entry{}, w.has("blocked " + string(u))
}

func (w *world) Revoked(_ status.UserID, id string, _ time.Time) bool { return w.has("revoked " + id) }

func (w *world) Alive(string, uint64) bool { return true }

func (w *world) Disconnect(_ string, id uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.disconnected = append(w.disconnected, id)
}

func TestDisconnectsOnlyClientsThatLostAccess(t *testing.T) {
	add := func(w *nativeconn.Watcher, generation, id uint64, user status.UserID, token string, conversations ...status.ConversationID) {
		w.Add(session.Key{ClientID: id}, identity.Identity{User: user, TokenID: token}, conversations, generation)
	}
	for name, c := range map[string]struct {
		change func(*world, *nativeconn.Watcher)
		want   []uint64
	}{
		"a blocked user":  {func(f *world, w *nativeconn.Watcher) { f.set("blocked ann"); w.RevocationsChanged() }, []uint64{1, 2}},
		"a revoked token": {func(f *world, w *nativeconn.Watcher) { f.set("revoked t2"); w.RevocationsChanged() }, []uint64{2}},
		"a change that removes nobody": {func(_ *world, w *nativeconn.Watcher) {
			w.DirectoryChanged(directory.Change{})
		}, nil},
		"a conversation in another spelling": {func(f *world, w *nativeconn.Watcher) {
			f.set("removed c1 ann")
			w.DirectoryChanged(directory.Change{Conversation: "C1"})
		}, []uint64{1}},
		"a user in another spelling": {func(f *world, w *nativeconn.Watcher) {
			f.set("removed c2 ann")
			w.DirectoryChanged(directory.Change{User: "Ann"})
		}, []uint64{1, 2}},
		"a removal during the login": {func(f *world, w *nativeconn.Watcher) {
			before := w.Generation()
			f.set("removed c3 ben")
			w.DirectoryChanged(directory.Change{Conversation: "c3"})
			synctest.Wait()
			add(w, before, 4, "ben", "t4", "c3")
		}, []uint64{4}},
		"a second login on the connection": {func(f *world, w *nativeconn.Watcher) {
			add(w, w.Generation(), 2, "ben", "t3", "c1")
			f.set("blocked ben")
			w.RevocationsChanged()
		}, []uint64{2, 3}},
		"a removal while another lookup hangs": {func(f *world, w *nativeconn.Watcher) {
			f.set("hanging c2")
			f.set("removed c1 ben")
			w.DirectoryChanged(directory.Change{})
		}, []uint64{3}},
		"a removal during an outage": {func(f *world, w *nativeconn.Watcher) {
			f.set("hanging c1")
			f.set("removed c1 ben")
			w.DirectoryChanged(directory.Change{Conversation: "c1"})
			time.Sleep(time.Minute)
			f.facts.Delete("hanging c1")
			time.Sleep(time.Minute)
		}, []uint64{3}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &world{}
				w := nativeconn.New(nativeconn.Deps{Directory: f, Revocations: f, Connections: f, Logger: slog.New(slog.DiscardHandler)})
				if err := w.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
				add(w, 0, 1, "ann", "t1", "c1", "c2")
				add(w, 0, 2, "ann", "t2", "c2")
				add(w, 0, 3, "ben", "t3", "c1")
				c.change(f, w)
				time.Sleep(time.Second)
				if err := w.Stop(t.Context()); err != nil {
					t.Fatal(err)
				}
				slices.Sort(f.disconnected)
				if !slices.Equal(f.disconnected, c.want) {
					t.Errorf("disconnected %v, want %v", f.disconnected, c.want)
				}
			})
		})
	}
}
