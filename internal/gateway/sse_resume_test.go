package gateway_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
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
