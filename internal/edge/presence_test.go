package edge_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// fakePresence reports n users in c1 and none in other conversations.
type fakePresence int

func (n fakePresence) List(c status.ConversationID) (list []presence.Member) {
	if c != "c1" {
		return nil
	}
	for i := range int(n) {
		list = append(list, presence.Member{
			User:        status.UserID(fmt.Sprintf("%04d<%s>", i, strings.Repeat(`"`, 240))),
			Connections: 1 + i%3,
			Since:       time.Unix(1_700_000_000, 0).UTC(),
		})
	}
	return list
}

// requestPresence sends a presence request and returns the parsed and raw reply.
func requestPresence(t *testing.T, nc *nats.Conn, subject string) (edge.Present, *status.Error, string) {
	t.Helper()
	m, err := nc.Request(subject, nil, testkit.WaitLimit)
	if err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	var body struct {
		edge.Present
		Error *status.Error `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &body); err != nil {
		t.Fatalf("%v in %s", err, m.Data)
	}
	return body.Present, body.Error, string(m.Data)
}

func TestPresenceRequiresAccess(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{presence: fakePresence(2)})
	for _, c := range []struct {
		name    string
		nc      *nats.Conn
		subject string
		users   int
		refused bool
	}{
		{"an operator", r.operator, "edge.c1.presence", 2, false},
		{"the owner", r.gateway, "edge.c1.presence.alice.statuswire", 2, false},
		{"a member", r.gateway, "edge.c1.presence.bob.statuswire", 2, false},
		{"a non-member", r.gateway, "edge.c1.presence.mallory.statuswire", 0, true},
		{"empty conversation", r.operator, "edge.c2.presence", 0, false},
		{"an unknown conversation", r.operator, "edge.c9.presence", 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, refusal, body := requestPresence(t, c.nc, c.subject)
			if c.refused != (refusal != nil) || refusal != nil && !errors.Is(refusal, status.ErrNotTheirs) {
				t.Fatalf("refusal %v", refusal)
			}
			if refusal != nil {
				return
			}
			if p.Users != c.users || len(p.Members) != c.users || p.Truncated {
				t.Errorf("got %s", body)
			}
			if c.users == 0 && !strings.Contains(body, `"members":[]`) {
				t.Errorf("got %s", body)
			}
		})
	}
}

func TestJoinIncludesPresence(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{presence: fakePresence(3)})
	w, refusal, _ := mustRequest(t, r.gateway, "edge.c1.join.alice.statuswire")
	if refusal != nil || !slices.Equal(w.Presence, fakePresence(3).List("c1")) || w.PresenceTruncated {
		t.Errorf("refusal %v, presence %v", refusal, w.Presence)
	}
}

func TestLargeMemberListIsTruncated(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{presence: fakePresence(5000)})
	for i := range 25 { // enough statuses to fill the rest of the reply
		r.ingest(t, "c1", status.Category(fmt.Sprintf("cat%d", i)), `{"text":"`+strings.Repeat("x", 60<<10)+`"}`)
	}
	p, refusal, _ := requestPresence(t, r.operator, "edge.c1.presence")
	if refusal != nil || p.Users != 5000 || !p.Truncated || len(p.Members) < 400 || len(p.Members) == 5000 {
		t.Errorf("refusal %v, %d users, %d members, truncated %v", refusal, p.Users, len(p.Members), p.Truncated)
	}
	w, refusal, _ := mustRequest(t, r.operator, "edge.c1.join")
	if refusal != nil || len(w.Presence) != 100 || !w.PresenceTruncated || !w.Snapshot.Truncated || len(w.Snapshot.Statuses) < 3 {
		t.Errorf("refusal %v, presence %d, truncated %v, %d statuses", refusal, len(w.Presence), w.PresenceTruncated, len(w.Snapshot.Statuses))
	}
}

func TestPresenceUsesTracker(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{}) // the tracker may be on another server than the edge
	tracker, err := presence.New(connect(t, r.engine, natsconf.ComponentPresence), presence.Options{Node: r.engine.Node()})
	if err != nil {
		t.Fatal(err)
	}
	if err := tracker.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, tracker.Stop) })
	tracker.Join("c1", "alice", 7)
	tracked := newFixture(t, fixtureOptions{presence: tracker})
	if p, _, body := requestPresence(t, tracked.operator, "edge.c1.presence"); p.Users != 1 || p.Members[0].User != "alice" {
		t.Errorf("got %s", body)
	}
}
