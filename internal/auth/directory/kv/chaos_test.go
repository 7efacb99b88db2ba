//go:build integration

package kv_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// A paused consumer keeps sending heartbeats, so only a write can reveal that the cache has
// stopped updating.
func TestWriteDetectsStalledWatch(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	d := startDirectory(t, e, kv.Options{})
	create(t, d, "c1")
	pause, err := json.Marshal(map[string]time.Time{"pause_until": time.Now().Add(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range consumers(t, e) {
		jetStreamAPI(t, e, "CONSUMER.PAUSE.KV_directory."+name, pause)
	}
	create(t, d, "c2")
	if !hasConversation(d, "c1") || !hasConversation(d, "c2") {
		t.Error("the write is not visible")
	}
}

// changeMirror records the state of each conversation whenever a change is reported, as a
// gateway would.
type changeMirror struct {
	mu    sync.Mutex
	known map[status.ConversationID]directory.Conversation
}

func newChangeMirror(d *kv.Directory) *changeMirror {
	f := &changeMirror{known: map[status.ConversationID]directory.Conversation{}}
	d.OnChange(func(change directory.Change) {
		c, err := d.Conversation(context.Background(), change.Conversation)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.known, change.Conversation)
		if err == nil {
			f.known[change.Conversation] = c
		}
	})
	return f
}

func (f *changeMirror) matches(list []directory.Conversation) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.known) == len(list) && !slices.ContainsFunc(list, func(c directory.Conversation) bool { return !f.known[c.ID].Equal(c) })
}

// Two nodes write randomly while their connections are reset and their consumers deleted. In
// the end, both nodes and their listeners must match the bucket.
func TestNodesConvergeDespiteInterruptedWatches(t *testing.T) {
	t.Parallel()
	const conversations, interruptions = 40, 25
	e := startEngine(t)
	var nodes []*kv.Directory
	var conns []*nats.Conn
	var mirrors []*changeMirror
	for range 2 {
		nc := connect(t, e, natsconf.ComponentDirectory)
		d := kv.New(nc, kv.Options{Heartbeat: 500 * time.Millisecond})
		mirrors = append(mirrors, newChangeMirror(d))
		if err := d.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := d.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		})
		nodes, conns = append(nodes, d), append(conns, nc)
	}
	var writers sync.WaitGroup
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	for n := range 4 {
		writers.Go(func() {
			r := rand.New(rand.NewPCG(uint64(n), 7))
			for writing.Err() == nil {
				randomWrite(t, r, nodes[n%2], status.ConversationID(fmt.Sprintf("c%d", r.IntN(conversations))))
			}
		})
	}
	r := rand.New(rand.NewPCG(1, 1))
	root := superuser(t, e)
	for range interruptions {
		<-time.After(time.Duration(20+r.IntN(80)) * time.Millisecond)
		if r.IntN(2) == 0 {
			if err := conns[r.IntN(2)].ForceReconnect(); err != nil {
				t.Error(err)
			}
			continue
		}
		for _, name := range consumers(t, e) {
			// The consumer may already be gone.
			_, _ = root.Request("$JS.API.CONSUMER.DELETE.KV_directory."+name, nil, time.Second)
		}
	}
	stop()
	writers.Wait()
	fresh := startDirectory(t, e, kv.Options{})
	for i, d := range nodes {
		// A write that failed as unavailable can still arrive after the reconnect, so each
		// attempt compares everything with the bucket as it is now.
		testkit.Eventually(t, "the node, its index of owners and its listener agree with the bucket", func() bool {
			want, err := fresh.List(t.Context(), "")
			if err != nil {
				t.Fatal(err)
			}
			got, _ := d.List(t.Context(), "")
			unindexed := slices.ContainsFunc(want, func(c directory.Conversation) bool {
				ids, _ := d.OfUser(t.Context(), c.Owner, conversations)
				return !slices.Contains(ids, c.ID)
			})
			return slices.EqualFunc(got, want, directory.Conversation.Equal) && !unindexed && mirrors[i].matches(want)
		})
		testkit.Eventually(t, "the nodes are ready", func() bool { return d.Ready() == nil })
	}
}

func randomWrite(t *testing.T, r *rand.Rand, d *kv.Directory, id status.ConversationID) {
	user := status.UserID(fmt.Sprintf("u%d", r.IntN(10)))
	var err error
	switch r.IntN(5) {
	case 0:
		if err = d.Create(context.Background(), directory.Conversation{ID: id, Owner: "alice"}); err == nil {
			c, lookUp := d.Conversation(context.Background(), id)
			if lookUp == nil && c.Owner != "alice" {
				t.Errorf("%s was created but is %+v", id, c)
			}
		}
	case 1:
		_, err = d.AddMember(context.Background(), id, user)
	case 2:
		_, err = d.RemoveMember(context.Background(), id, user)
	case 3:
		err = d.Delete(context.Background(), id)
	case 4:
		err = d.Import(context.Background(), []directory.Conversation{{ID: id, Owner: "alice", Members: []status.UserID{user}}})[0].Err
	}
	for _, allowed := range []error{nil, directory.ErrNotFound, directory.ErrExists, directory.ErrConflict, directory.ErrUnavailable} {
		if errors.Is(err, allowed) {
			return
		}
	}
	t.Errorf("%s: %v", id, err)
}
