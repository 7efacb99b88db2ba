//go:build integration

package gateway_test

import (
	"bufio"
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSSERepeatedReconnectsLoseNothing(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	const total = 600
	stored := make(chan struct{})
	go func() { // exits when all are stored
		defer close(stored)
		for i := range total {
			r.store("c1", []string{"engine", "tool", "info"}[rand.N(3)], strconv.Itoa(i))
		}
	}()
	id, reconnects := "0", 0
	for next := 0; next < total; reconnects++ {
		l := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
		for range 1 + rand.N(60) {
			if next == total {
				break
			}
			id = l.expect(strconv.Itoa(next)).id // in order, without gaps or duplicates
			next++
		}
		l.close()
	}
	<-stored
	t.Logf("%d statuses over %d streams", total, reconnects)
}

func TestSSEIDBeyondStreamRestartsFromBeginning(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.store("c1", "engine", "one")
	r.store("c1", "tool", "two")
	l := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 4711")
	l.expectTruncated(1)
	l.expect("one")
	l.expect("two")
	r.store("c1", "engine", "live")
	l.expect("live")
}

func TestSSEReplayWaitsForSlowReader(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxQueueBytes: 256 << 10})
	r.members.set("c1", "alice", true)
	text := strings.Repeat("x", 16<<10)
	const total = 1200 // twenty megabytes: more than the kernel's buffers and the queue
	for i := range total {
		r.store("c1", "engine", strconv.Itoa(i)+text)
	}
	conn := r.rawStream("GET /v1/conversations/c1/events HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer alice\r\nLast-Event-ID: 0\r\n\r\n")
	queuedBytes := func() int { return r.gateway.Stats().Sheltered }
	testkit.Eventually(t, "the replay waits", func() bool { return queuedBytes() > 0 })
	if got := queuedBytes(); got > 256<<10 {
		t.Fatalf("%d bytes are queued", got)
	}
	in := bufio.NewReader(conn)
	for i := 0; i < total; {
		line, err := in.ReadString('\n')
		testkit.Must(t, err)
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			var m struct{ Text string }
			testkit.Must(t, json.Unmarshal([]byte(data), &m))
			if m.Text != strconv.Itoa(i)+text {
				t.Fatalf("got %.20q at %d", m.Text, i)
			}
			i++
		}
	}
	if st := r.gateway.Stats(); st.SlowCloses != 0 {
		t.Fatalf("%+v", st)
	}
}

// A stream's starting position must be discarded if it refers to data that no longer exists.
func TestSSEPositionIsResetAfterIDBeyondStream(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.store("c1", "engine", "1")
	old := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 4711")
	old.expectTruncated(1)
	id := r.dropSecondStatus(old)
	l := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
	l.expect("2")
}

// The id's sequence exists in the stream, so only the epoch shows that the id is stale.
func TestSSEIDFromOtherEpochRestartsFromBeginning(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	for i := 1; i <= 4; i++ {
		r.store("c1", []string{"engine", "tool"}[i%2], strconv.Itoa(i))
	}
	snapshot := r.openSSE("c1/events?snapshot=true", bearer("alice"))
	snapshot.expect("3")
	id := snapshot.expect("4").id
	same := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
	for name, l := range map[string]*sseClient{
		"all":                      r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 2-another"),
		"one category":             r.openSSE("c1/events?categories=tool,engine&last_event_id=4-another", bearer("alice")),
		"with a snapshot":          r.openSSE("c1/events?snapshot=true", bearer("alice"), "Last-Event-ID: 0-another"),
		"beyond the last sequence": r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 99-"+strings.TrimPrefix(id, "4-")),
	} {
		t.Log(name)
		l.expectTruncated(1)
		for i := 1; i <= 4; i++ {
			if e := l.expect(strconv.Itoa(i)); strings.TrimPrefix(e.id, e.seq()) != strings.TrimPrefix(id, "4") {
				t.Errorf("%d has the id %s, and the last one of the snapshot has %s", i, e.id, id)
			}
		}
	}
	r.store("c1", "info", "live")
	if e := same.expect("live"); !strings.HasPrefix(e.id, "5"+strings.TrimPrefix(id, "4")) {
		t.Errorf("live has the id %s, the one before %s", e.id, id)
	}
}
