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

// slowStream is a stream whose replays are empty and take a fixed time.
type slowStream struct {
	recovery.StreamReader
	latency time.Duration
	start   time.Time

	mu    sync.Mutex // guards the fields below
	reads []string   // subject and start time of each read
}

func (s *slowStream) Replay(subject string, _ streampos.Position) recovery.Replay {
	return &reading{s, subject}
}

type reading struct {
	stream  *slowStream
	subject string
}

func (r *reading) Next(context.Context) (recovery.Page, error) {
	r.stream.mu.Lock()
	r.stream.reads = append(r.stream.reads, strings.TrimPrefix(r.subject, "status.")+" "+time.Since(r.stream.start).String())
	r.stream.mu.Unlock()
	time.Sleep(r.stream.latency)
	return recovery.Page{UpTo: 9, Done: true}, nil
}

// userReceiver is a Pacer for one user that is always ready.
type userReceiver struct {
	chanReceiver
	user status.UserID
}

func (t userReceiver) User() status.UserID       { return t.user }
func (userReceiver) HasRoom() bool               { return true }
func (userReceiver) Ready(context.Context) error { return nil }

// Without the cooldown, one user who resumes 200 times per second in a conversation with two
// statuses among 300,000 makes publish acknowledgements 20 times slower.
func TestReplayCooldownEqualsReadTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := &slowStream{latency: 10 * time.Millisecond, start: time.Now()}
		shared := &topic.Shared{
			Options: topic.Options{ReplayTimeout: time.Minute, RepairAttempts: 1},
			Context: t.Context(), Reader: stream, ReplayQueue: topic.NewReplayQueue(),
		}
		for _, suffix := range []string{"alice.a", "alice.b", "alice.c", "bob.a"} {
			user, _, _ := strings.Cut(suffix, ".")
			missed := shared.NewTopic("status."+suffix, false, stubUpstream{})
			missed.Start(topic.InitialState{})
			_, catchUp, err := missed.AddAfter(topic.NewSubscription("status."+suffix, "", "1", userReceiver{make(chanReceiver, 10), status.UserID(user)}), streampos.Position{After: 1}, topic.Start{})
			if err != nil {
				t.Fatal(err)
			}
			go catchUp() // ends after the read
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if want := []string{"alice.a 0s", "bob.a 0s", "alice.b 20ms", "alice.c 40ms"}; !slices.Equal(stream.reads, want) {
			t.Errorf("got %v, want %v", stream.reads, want)
		}
	})
}
