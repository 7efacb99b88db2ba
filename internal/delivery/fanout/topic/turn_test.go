package topic_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// slow is a stream in which nothing was missed, and which takes a while to say so.
type slow struct {
	recovery.Repair
	takes time.Duration
	began time.Time

	mu    sync.Mutex // guards what follows
	reads []string   // when whose began
}

func (s *slow) Replay(subject string, _ streampos.Position) recovery.Replay {
	return &reading{s, subject}
}

type reading struct {
	of      *slow
	subject string
}

func (r *reading) Next(context.Context) (recovery.Piece, error) {
	r.of.mu.Lock()
	r.of.reads = append(r.of.reads, strings.TrimPrefix(r.subject, "status.")+" "+time.Since(r.of.began).String())
	r.of.mu.Unlock()
	time.Sleep(r.of.takes)
	return recovery.Piece{UpTo: 9, Done: true}, nil
}

// tab is a user's receiver that always has room.
type tab struct {
	heard
	user status.UserID
}

func (t tab) User() status.UserID       { return t.user }
func (tab) HasRoom() bool               { return true }
func (tab) Ready(context.Context) error { return nil }

// One user who came back 200 times a second to a conversation with two statuses among
// 300,000 had every publisher wait 20 times as long for its acknowledgement.
func TestAUserRestsForAsLongAsAReplayHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := &slow{takes: 10 * time.Millisecond, began: time.Now()}
		shared := &topic.Shared{
			Options: topic.Options{ReplayTimeout: time.Minute, RepairAttempts: 1},
			Context: t.Context(), Repair: stream, Replays: topic.NewReplays(),
		}
		for _, who := range []string{"alice.a", "alice.b", "alice.c", "bob.a"} {
			user, _, _ := strings.Cut(who, ".")
			missed := shared.New("status."+who, false, source{})
			missed.Begin(topic.Beginning{})
			_, catchUp, err := missed.AddAfter(topic.NewSubscription("status."+who, "", "1", tab{make(heard, 10), status.UserID(user)}), streampos.Position{After: 1})
			if err != nil {
				t.Fatal(err)
			}
			go catchUp() // ends when it has read
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if want := []string{"alice.a 0s", "bob.a 0s", "alice.b 20ms", "alice.c 40ms"}; !slices.Equal(stream.reads, want) {
			t.Errorf("got %v, want %v", stream.reads, want)
		}
	})
}
