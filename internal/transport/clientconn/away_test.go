package clientconn_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

func TestAwayKeepsSubscriptionsWithoutPresence(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1", "c2")
	s := r.login("alice")
	seen := 0
	expect := func(want ...string) {
		t.Helper()
		log := r.presenceLog()[seen:]
		seen += len(log)
		if !slices.EqualFunc(log, want, strings.HasPrefix) {
			t.Fatalf("presence got %q, want %q", log, want)
		}
	}
	away := func(left ...status.ConversationID) { s.SetAway(left, time.Now()) }
	first := s.mustSubscribe("status.c1.*", "1")
	s.mustSubscribe("status.c2.*", "2")
	expect("join c1", "join c2")

	away("c1", "c1", "unknown")
	away("c1")
	expect("leave c1")
	r.store("c1", "tool", "a")
	s.expectLines("MSG 1 a")
	away("c2")
	expect("leave c2", "join c1")
	s.mustSubscribe("presence.c2", "3")
	expect("join c2")

	away("c1")
	s.Unsubscribe(first, 0)
	away()
	expect("leave c1")
}

func TestAwayAdvisesWhatToKeep(t *testing.T) {
	for name, c := range map[string]struct{ conversations, spent, categories, want int }{
		"all end while changes are spare":  {5, 0, 600, 0},
		"only the spare changes are spent": {20, 2, 600, 17},
		"none ends without spare changes":  {20, 5, 600, 20},
		"the number is bounded":            {45, 5, 600, 40},
		"half of the connection is free":   {25, 5, 30, 15},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, withLimits(func(o *limit.Options) { o.Categories.Value = c.categories }))
			var ids []status.ConversationID
			for i := range c.conversations {
				ids = append(ids, status.ConversationID(fmt.Sprint("c", i)))
				r.addMember("alice", string(ids[i]))
			}
			s := r.login("alice")
			for _, id := range ids {
				s.mustSubscribe(status.Subject(id, "tool"), string(id))
			}
			r.hub.AddRemoteChanges("alice", c.spent)
			if got, want := s.SetAway(ids, time.Now()), ids[len(ids)-c.want:]; !slices.Equal(got, want) {
				t.Errorf("keep %v, want %v", got, want)
			}
		})
	}
}
