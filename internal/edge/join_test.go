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

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestJoinReturnsCategoriesLimitsAndSnapshot(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{Limits: edge.Limits{Categories: 5}}})
	r.ingest(t, "c1", "engine", `{"text":"old"}`)
	r.ingest(t, "c1", "deploy", `{"text":"rolling <b>out</b>","metadata":{"n":12345678901234567890}}`)
	r.ingest(t, "c2", "engine", `{"text":"another's"}`)
	last := r.ingest(t, "c1", "engine", `{"text":"new"}`)

	for _, c := range []struct {
		name    string
		nc      *nats.Conn
		subject string
	}{
		{"an operator", r.operator, "edge.c1.join"},
		{"the owner", r.gateway, status.AskedBy(status.EdgeSubject("c1", status.EdgeJoin), "alice", r.engine.Node())},
		{"a member", r.gateway, status.AskedBy(status.EdgeSubject("c1", status.EdgeJoin), "bob", r.engine.Node())},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, refusal, _ := mustRequest(t, c.nc, c.subject)
			if refusal != nil {
				t.Fatal(refusal)
			}
			if w.Conversation != "c1" || !slices.Equal(w.Categories, append(status.DefaultCategories(), "deploy")) {
				t.Errorf("conversation %q, categories %v", w.Conversation, w.Categories)
			}
			if want := (edge.Limits{Categories: 5, ChangesPerMinute: 30, Subscriptions: 256, CategoriesPerConversation: 10, PayloadBytes: 65536}); w.Limits != want {
				t.Errorf("limits %+v, want %+v", w.Limits, want)
			}
			if w.Snapshot.UpToSequence != last || w.Snapshot.Truncated || len(w.Snapshot.Statuses) != 2 {
				t.Fatalf("snapshot %+v", w.Snapshot)
			}
			first, second := w.Snapshot.Statuses[0], w.Snapshot.Statuses[1]
			if first.Subject != "status.c1.deploy" || string(first.Status) != `{"text":"rolling <b>out</b>","metadata":{"n":12345678901234567890}}` {
				t.Errorf("first %s %s", first.Subject, first.Status)
			}
			if second.Subject != "status.c1.engine" || second.Sequence != last || string(second.Status) != `{"text":"new"}` {
				t.Errorf("second %d %s %s", second.Sequence, second.Subject, second.Status)
			}
		})
	}
}

func TestJoinEmptyConversation(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	m, err := r.gateway.Request(status.AskedBy(status.EdgeSubject("c2", status.EdgeJoin), "carol@example.com", r.engine.Node()), nil, testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"conversation":"c2","categories":["engine","tool","workflow","progress","error","info"],` +
		`"limits":{"categories":600,"changes_per_minute":30,"subscriptions":256,"payload_bytes":65536,"categories_per_conversation":10},` +
		`"presence":[],"epoch":"` + r.epoch(t) + `","snapshot":{"up_to_seq":0,"statuses":[]}}`
	if string(m.Data) != want {
		t.Errorf("got  %s\nwant %s", m.Data, want)
	}
}

// A client that joins before the first status requests history from the snapshot's sequence. It
// must not get a truncation notice for expired statuses of other conversations.
func TestJoinEmptyConversationReturnsLastStreamSequence(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	last := r.fill(t, 3, `{"text":"another's"}`)
	w, refusal, _ := mustRequest(t, r.operator, "edge.c2.join")
	if refusal != nil || w.Snapshot.UpToSequence != last || len(w.Snapshot.Statuses) != 0 {
		t.Errorf("got snapshot %+v, want it empty and up to sequence %d; error %v", w.Snapshot, last, refusal)
	}
}

func TestJoinErrors(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	for _, c := range []struct {
		name, subject string
		operator      bool
		want          *status.Error
		text          string
	}{
		{"another user's conversation", "edge.c2.join.alice.statuswire", false, status.ErrNotTheirs, `conversation "c2" is not found or not yours`},
		{"an unknown conversation", "edge.c9.join.alice.statuswire", false, status.ErrNotTheirs, `conversation "c9" is not found or not yours`},
		{"unknown conversation as operator", "edge.c9.join", true, status.ErrNotTheirs, `conversation "c9" is not found or not yours`},
		{"invalid conversation id", "edge.c+9.join.alice.statuswire", false, status.ErrBadRequest, ""},
		{"invalid user token", "edge.c1.join.al=20ice=.statuswire", false, status.ErrBadRequest, ""},
		{"non-canonical user token", "edge.c1.join.=61lice.statuswire", false, status.ErrBadRequest, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			nc := r.gateway
			if c.operator {
				nc = r.operator
			}
			_, refusal, header := mustRequest(t, nc, c.subject)
			if !errors.Is(refusal, c.want) || refusal.Code != c.want.Code {
				t.Fatalf("refusal %+v, want %v", refusal, c.want)
			}
			if c.text != "" && refusal.Description != c.text {
				t.Errorf("text %q, want %q", refusal.Description, c.text)
			}
			if got := header.Get("Nats-Service-Error-Code"); got != fmt.Sprint(c.want.Code) {
				t.Errorf("Nats-Service-Error-Code %q", got)
			}
			if got := header.Get("Nats-Service-Error"); got != refusal.Description {
				t.Errorf("Nats-Service-Error %q, want %q", got, refusal.Description)
			}
		})
	}
}

func TestJoinRejectsRemovedMemberImmediately(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	subject := status.AskedBy(status.EdgeSubject("c1", status.EdgeJoin), "bob", r.engine.Node())
	if _, refusal, _ := mustRequest(t, r.gateway, subject); refusal != nil {
		t.Fatal(refusal)
	}
	if _, err := r.directory.RemoveMember(t.Context(), "c1", "bob"); err != nil {
		t.Fatal(err)
	}
	if _, refusal, _ := mustRequest(t, r.gateway, subject); !errors.Is(refusal, status.ErrNotTheirs) {
		t.Errorf("after bob was removed: %v", refusal)
	}
}

// Without a limit, a join reply with many large statuses could fill a client's entire send
// queue.
func TestOversizedSnapshotListsOmittedCategories(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	text := strings.Repeat("<", 60<<10) // six times as long with HTML escapes
	var last uint64
	stored := map[status.Category]uint64{}
	for i := range 25 {
		c := status.Category(fmt.Sprintf("cat%d", i))
		r.ingest(t, "c1", c, `{"text":"an older one"}`)
		last = r.ingest(t, "c1", c, `{"text":"`+text+`"}`)
		stored[c] = last
	}
	w, refusal, _ := mustRequest(t, r.operator, "edge.c1.join")
	if refusal != nil {
		t.Fatal(refusal)
	}
	snapshot := w.Snapshot
	n := len(snapshot.Statuses)
	if !snapshot.Truncated || n != 4 || snapshot.UpToSequence != last || len(snapshot.LeftOut) != 25-n {
		t.Fatalf("truncated %v, %d statuses, up to %d, left out %v", snapshot.Truncated, n, snapshot.UpToSequence, snapshot.LeftOut)
	}
	if snapshot.Statuses[n-1].Sequence != last {
		t.Errorf("newest sequence is %d, want %d: the oldest should be omitted", snapshot.Statuses[n-1].Sequence, last)
	}
	// The query described in docs/reference/protocol.md must return exactly the omitted
	// statuses.
	query := map[string]any{"epoch": w.Epoch, "after": snapshot.LeftOut[0].Sequence - 1, "limit": len(snapshot.LeftOut)}
	seen := map[status.Category]uint64{}
	var categories []status.Category
	for _, l := range snapshot.LeftOut {
		categories = append(categories, l.Category)
		seen[l.Category] = l.Sequence - 1
	}
	query["categories"], query["seen"] = categories, seen
	body, err := json.Marshal(query)
	if err != nil {
		t.Fatal(err)
	}
	r.ingest(t, "c1", categories[0], `{"text":"meanwhile"}`) // a client would receive this through its subscription
	got := fetchHistory(t, r.operator, "edge.c1.history", string(body))
	if got.err != nil || len(got.statuses) != len(snapshot.LeftOut) {
		t.Fatalf("refusal %v, %d statuses, want %d", got.err, len(got.statuses), len(snapshot.LeftOut))
	}
	for i, p := range got.statuses {
		if want := fmt.Sprint(snapshot.LeftOut[i].Sequence); p.Header.Get(status.HeaderSequence) != want {
			t.Errorf("sequence %s, want %s", p.Header.Get(status.HeaderSequence), want)
		}
	}
}

func TestSnapshotOmitsInvalidJSON(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.ingest(t, "c1", "tool", `not JSON`)
	r.ingest(t, "c1", "info", `{}},{"seq":9,"subject":"status.c2.info","status":{"text":"forged"}`)
	r.ingest(t, "c1", "engine", `{"text":"fine"}`)
	w, refusal, _ := mustRequest(t, r.operator, "edge.c1.join")
	if refusal != nil || len(w.Snapshot.Statuses) != 1 || w.Snapshot.Statuses[0].Subject != "status.c1.engine" {
		t.Errorf("%v, %+v", refusal, w.Snapshot)
	}
}

func TestSnapshotPreservesStatusBytes(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	stored := []string{"{\n  \"text\": \"<b>\u2028\\u00e4\"\n}", `{"text":"a","statuses":[]}`}
	r.ingest(t, "c1", "tool", stored[0])
	r.ingest(t, "c1", "engine", stored[1])
	w, refusal, _ := mustRequest(t, r.operator, "edge.c1.join")
	if refusal != nil || len(w.Snapshot.Statuses) != len(stored) {
		t.Fatalf("%v, %+v", refusal, w.Snapshot)
	}
	for i, st := range w.Snapshot.Statuses {
		if string(st.Status) != stored[i] {
			t.Errorf("got %s, want %s", st.Status, stored[i])
		}
	}
}

func TestOnlyGatewayMayRequestForUser(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	if m, err := r.operator.Request("edge.c1.join.alice.statuswire", nil, 300*time.Millisecond); err == nil {
		t.Errorf("an operator sent a request as alice: %s", m.Data)
	}
	if m, err := r.gateway.Request("edge.c2.join", nil, 300*time.Millisecond); err == nil {
		t.Errorf("the gateway sent a request as an operator: %s", m.Data)
	}
}

func BenchmarkJoin(b *testing.B) {
	for _, size := range []int{150, 40 << 10} {
		b.Run(fmt.Sprintf("six of %d bytes", size), func(b *testing.B) {
			const unbounded = 1 << 30
			r := newFixture(b, fixtureOptions{opts: edge.Options{UserBytesPerSecond: unbounded, UserSteadyBytesPerSecond: unbounded, UserBurstBytes: unbounded}})
			for i := range 60 {
				r.ingest(b, "c1", status.DefaultCategories()[i%6], fmt.Sprintf(`{"text":%q}`, strings.Repeat("x", size)))
			}
			subject := status.AskedBy(status.EdgeSubject("c1", status.EdgeJoin), "alice", r.engine.Node())
			b.ReportAllocs()
			for b.Loop() {
				if m, err := r.gateway.Request(subject, nil, testkit.WaitLimit); err != nil || len(m.Data) < 6*size {
					b.Fatal(m, err)
				}
			}
		})
	}
}
