package gateway_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/edge"
	"github.com/statuswire/statuswire/gateway"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSSEResumesAfterLastEventID(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	for i := 1; i <= 5; i++ {
		r.store("c1", []string{"engine", "tool"}[i%2], strconv.Itoa(i))
		r.store("c2", "engine", "another's")
	}
	byHeader := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 4")
	byQuery := r.openSSE("c1/events?last_event_id=4", bearer("alice"))
	both := r.openSSE("c1/events?last_event_id=1", bearer("alice"), "Last-Event-ID: 4")
	r.store("c1", "info", "live")
	for _, l := range []*sseClient{byHeader, byQuery, both} {
		for i := 3; i <= 5; i++ {
			if e := l.expect(strconv.Itoa(i)); e.seq() != strconv.Itoa(2*i-1) {
				t.Errorf("%d has the id %s", i, e.id)
			}
		}
		l.expect("live")
	}
	beginning := r.openSSE("c1/events?last_event_id=0&categories=engine", bearer("alice"))
	for _, text := range []string{"2", "4"} {
		beginning.expect(text)
	}
	r.store("c1", "engine", "and live")
	beginning.expect("and live")
}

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

// purge deletes the statuses before the given sequence, as retention would.
func (r *fixture) purge(before uint64) {
	r.t.Helper()
	nc, err := r.engine.Connect(natsconf.ComponentAdmin)
	testkit.Must(r.t, err)
	defer nc.Close()
	m, err := nc.Request("$JS.API.STREAM.PURGE.STATUS", fmt.Appendf(nil, `{"seq":%d}`, before), testkit.WaitLimit)
	testkit.Must(r.t, err)
	var answer struct{ Success bool }
	if err := json.Unmarshal(m.Data, &answer); err != nil || !answer.Success {
		r.t.Fatalf("purge: %s", m.Data)
	}
}

func (l *sseClient) expectTruncated(first int) {
	l.t.Helper()
	if e := l.next(); e != (event{name: "truncated", data: fmt.Sprintf(`{"first_seq":%d}`, first)}) {
		l.t.Fatalf("got %+v, want it truncated before %d", e, first)
	}
}

func TestSSEReportsTruncationByRetention(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	for i := 1; i <= 9; i++ {
		r.store("c1", []string{"engine", "tool"}[i%2], strconv.Itoa(i))
	}
	r.purge(6)
	all := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 2")
	all.expectTruncated(6)
	for i := 6; i <= 9; i++ {
		all.expect(strconv.Itoa(i))
	}
	// Use another user: the position of alice's open stream may not be known yet, which would
	// report too large a gap.
	r.members.set("c1", "bob", true)
	exact := r.openSSE("c1/events", bearer("bob"), "Last-Event-ID: 5")
	exact.expect("6")
	// The first retained status may be in a category that was not requested.
	some := r.openSSE("c1/events?categories=tool,info", bearer("alice"), "Last-Event-ID: 2")
	some.expectTruncated(6)
	some.expect("7")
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

// dropSecondStatus receives status 1, loses status 2 on its way to the gateway, and receives
// status 3, whose event id it returns.
func (r *fixture) dropSecondStatus(l *sseClient) (id string) {
	r.t.Helper()
	l.expect("1")
	r.storeWithoutRepublish("c1", "engine", "2")
	r.store("c1", "tool", "3")
	return l.expect("3").id
}

func TestSSEResumeRecoversUndetectedGap(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	l := r.openSSE("c1/events", bearer("alice"))
	r.store("c1", "engine", "1")
	id := r.dropSecondStatus(l)
	l.close()
	testkit.Eventually(t, "nobody listens", func() bool { return r.fanout.Stats().Topics == 0 })
	r.store("c1", "tool", "4")
	for range 2 { // the first resume must not affect the second
		l = r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
		for _, text := range []string{"2", "4"} {
			l.expect(text)
		}
		l.close()
		testkit.Eventually(t, "nobody listens", func() bool { return r.fanout.Stats().Topics == 0 })
	}
	// A client at a different position is unaffected.
	l = r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: 4")
	r.store("c1", "info", "5")
	l.expect("5")
}

func TestSSEResumeRedeliversUnreadRecoveredStatus(t *testing.T) {
	t.Parallel()
	for name, ends := range map[string]bool{"old stream closed": true, "old stream still open": false} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, gateway.Options{})
			r.members.set("c1", "alice", true)
			l := r.openSSE("c1/events", bearer("alice"))
			r.store("c1", "engine", "1")
			r.storeWithoutRepublish("c1", "engine", "2")
			r.store("c1", "tool", "3")
			l.expect("1")
			id := l.expect("3").id
			r.store("c1", "engine", "4")
			testkit.Eventually(t, "all are sent", func() bool { return r.fanout.Stats().Delivered == 4 })
			if ends {
				l.close()
				testkit.Eventually(t, "nobody listens", func() bool { return r.fanout.Stats().Topics == 0 })
			}
			l = r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
			l.expect("2")
			for l.next().seq() != "4" { // at-least-once delivery may repeat statuses
			}
		})
	}
}

// A client may reconnect before the server notices that its old stream has ended.
func TestSSEResumeRecoversGapWhileOldStreamIsOpen(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	old := r.openSSE("c1/events", bearer("alice"))
	r.store("c1", "engine", "1")
	id := r.dropSecondStatus(old)
	l := r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
	l.expect("2")
	r.store("c1", "tool", "4")
	l.expect("4")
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

func TestSSESnapshotPrecedesLiveEvents(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	for i, category := range []string{"engine", "tool", "engine", "info", "tool"} {
		r.store("c1", category, strconv.Itoa(i+1))
	}
	r.store("c2", "engine", "another's")
	all := r.openSSE("c1/events?snapshot=true", bearer("alice"))
	some := r.openSSE("c1/events?snapshot=true&categories=tool,engine", bearer("alice"))
	reconnected := r.openSSE("c1/events?snapshot=true", bearer("alice"), "Last-Event-ID: 4")
	none := r.openSSE("c1/events?snapshot=false", bearer("alice"))
	r.store("c1", "engine", "live")
	for l, texts := range map[*sseClient][]string{
		all: {"3", "4", "5", "live"}, some: {"3", "5", "live"}, reconnected: {"5", "live"}, none: {"live"},
	} {
		for _, text := range texts {
			if e := l.expect(text); text != "live" && e.seq() != text {
				t.Errorf("%s has the id %s", text, e.id)
			}
		}
	}
	r.mustRefuseHTTP("c1/events?snapshot=yes", 400, 20101, `parameter snapshot is "yes"`, bearer("alice"))
	r.members.set("empty", "alice", true)
	empty := r.openSSE("empty/events?snapshot=true", bearer("alice"))
	r.store("empty", "engine", "first")
	empty.expect("first")
}

// The snapshot is larger than a single reply from the edge.
func TestSSELargeSnapshotIsComplete(t *testing.T) {
	t.Parallel()
	r := newFixtureWithEdge(t, gateway.Options{}, edge.HistoryOptions{})
	r.members.set("c1", "alice", true)
	const n = 8
	text := func(i int, label string) string {
		return fmt.Sprintf("%s of %d %s", label, i, strings.Repeat("x", 60<<10))
	}
	for i := range n {
		r.store("c1", fmt.Sprintf("cat%d", i), text(i, "older"))
		r.store("c1", fmt.Sprintf("cat%d", i), text(i, "last"))
	}
	all := r.openSSE("c1/events?snapshot=true", bearer("alice"))
	some := r.openSSE("c1/events?snapshot=true&categories=cat0,cat7", bearer("alice"))
	r.store("c1", "engine", "live")
	r.store("c1", "cat0", "live too")
	for i := range n {
		all.expect(text(i, "last"))
	}
	all.expect("live")
	all.expect("live too")
	some.expect(text(0, "last"))
	some.expect(text(7, "last"))
	some.expect("live too")
}

func TestSSEUnavailableSnapshotReturns503(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{RequestTimeout: 100 * time.Millisecond})
	r.members.set("c1", "alice", true)
	r.mustRefuseHTTP("c1/events?snapshot=true", 503, 20030, "not available just now", bearer("alice"))
	_, err := r.edge.Subscribe("edge.*.join.*.*", func(*nats.Msg) {})
	testkit.Must(t, err)
	testkit.Must(t, r.edge.FlushTimeout(testkit.WaitLimit))
	r.mustRefuseHTTP("c1/events?snapshot=true", 503, 20030, "not available just now", bearer("alice"))
	if r.fanout.Stats().Topics != 0 || r.presence.all() != "" {
		t.Errorf("%+v, and presence recorded %q", r.fanout.Stats(), r.presence.all())
	}
	r.openSSE("c1/events", bearer("alice"))
}

func TestSSELateSubscriberResumesFromOwnPosition(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	old := r.openSSE("c1/events", bearer("alice")) // keeps the topic open from an earlier position
	for i, category := range []string{"engine", "tool", "info"} {
		r.store("c1", category, strconv.Itoa(i+1))
		old.expect(strconv.Itoa(i + 1))
	}
	for range 5 {
		l := r.openSSE("c1/events", bearer("alice"))
		r.store("c1", "info", "seen")
		id := l.expect("seen").id
		l.close()
		testkit.Eventually(t, "one listens", func() bool { return r.gateway.Stats().Sockets == 1 })
		r.store("c1", "engine", "missed")
		l = r.openSSE("c1/events", bearer("alice"), "Last-Event-ID: "+id)
		l.expect("missed")
		l.close()
		testkit.Eventually(t, "one listens", func() bool { return r.gateway.Stats().Sockets == 1 })
	}
}
