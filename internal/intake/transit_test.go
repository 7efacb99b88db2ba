package intake_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func ackOf(sequence int) []byte { return fmt.Appendf(nil, `{"stream":"STATUS","seq":%d}`, sequence) }

// leaderless is a Service in a cluster whose stream is played by the test, so that it can withhold replies.
type leaderless struct {
	*intake.Service
	nc     *nats.Conn
	dir    *fakeDirectory
	stream *nats.Subscription // of c1's category engine
}

func newLeaderless(t *testing.T, deps intake.Deps) *leaderless {
	t.Helper()
	l := &leaderless{
		nc:  enginetest.ConnectWithoutStream(t),
		dir: &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1"}}},
	}
	l.nc.Opts.InboxPrefix = "_INBOX_broadcaster"
	var err error
	l.stream, err = l.nc.SubscribeSync(status.IngestSubject("c1", "engine"))
	testkit.Must(t, err)
	_, err = l.nc.Subscribe(status.IngestSubject("_", "_"), func(probe *nats.Msg) { _ = probe.Respond([]byte("{}")) })
	testkit.Must(t, err)
	l.Service, err = intake.New(l.nc, "n1", complete(deps, l.dir), intake.Options{Clustered: true})
	testkit.Must(t, err)
	testkit.Must(t, l.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, l.Stop(waitContext(t))) })
	return l
}

// publish returns when the Service has taken the status.
func (l *leaderless) publish(t *testing.T, reply, text string) {
	t.Helper()
	testkit.Must(t, l.nc.PublishMsg(&nats.Msg{Subject: "submit.n1.c1.engine", Reply: reply, Data: fmt.Appendf(nil, `{"text":%q}`, text)}))
	testkit.Must(t, l.Barrier(waitContext(t)))
}

func wantNext(t *testing.T, sub *nats.Subscription, text string) *nats.Msg {
	t.Helper()
	m, err := sub.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	if !strings.Contains(string(m.Data), text) {
		t.Fatalf("got %s, want %s", m.Data, text)
	}
	return m
}

func TestPlainStatusIsRepeatedWithItsIDBeforeLaterOnes(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*leaderless, *nats.Msg){
		"silence":         func(*leaderless, *nats.Msg) {},
		"election":        func(l *leaderless, _ *nats.Msg) { l.LeaderElected() },
		"temporary error": func(_ *leaderless, m *nats.Msg) { _ = m.Respond(status.ErrUnavailable.Response()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLeaderless(t, intake.Deps{})
			l.publish(t, "", "first")
			lost := wantNext(t, l.stream, "first")
			l.publish(t, "", "second")
			fail(l, lost)
			repeat := wantNext(t, l.stream, "first")
			testkit.Must(t, repeat.Respond(ackOf(1)))
			second := wantNext(t, l.stream, "second")
			id := lost.Header.Get(status.HeaderMsgID)
			if id == "" || repeat.Header.Get(status.HeaderMsgID) != id || second.Header.Get(status.HeaderMsgID) == id {
				t.Errorf("the headers are %v, %v and %v", lost.Header, repeat.Header, second.Header)
			}
			testkit.Must(t, second.Respond(ackOf(2)))
			if n := l.Stats().Repeated; n != 1 {
				t.Errorf("%d repeats are counted, want 1", n)
			}
		})
	}
}

func TestBrokenChainIsRepeatedOneByOneUntilAStatusIsNew(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]string{
		"unknown batch":  `{"error":{"code":400,"err_code":10208},"stream":"STATUS","seq":0}`,
		"gap":            `{"type":"gap","last_seq":2,"seq":4}`,
		"stored in part": `{"stream":"STATUS","seq":2,"batch":"b","count":1}`,
		"no responders":  ``,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLeaderless(t, intake.Deps{})
			wantWrite := func(texts ...string) (last *nats.Msg) {
				t.Helper()
				for _, text := range texts {
					last = wantNext(t, l.stream, `"`+text+`"`)
					if isLink := strings.HasSuffix(last.Reply, ".$FI"); isLink != (len(texts) > 1) {
						t.Fatalf("%s of %v has the reply subject %s", text, texts, last.Reply)
					}
				}
				return last
			}
			for _, text := range []string{"a", "b", "c", "d", "e"} {
				l.publish(t, "", text)
			}
			testkit.Must(t, wantWrite("a").Respond(ackOf(1)))
			broken := wantWrite("b", "c", "d", "e")
			testkit.Must(t, broken.Respond([]byte(failure)))
			testkit.Must(t, wantWrite("b").Respond([]byte(`{"stream":"STATUS","seq":2,"duplicate":true}`)))
			testkit.Must(t, wantWrite("c").Respond(ackOf(3)))
			whole := wantWrite("d", "e")
			testkit.Must(t, broken.Respond([]byte(failure)))
			testkit.Must(t, whole.Respond([]byte(`{"type":"ack","seq":0,"msgs":500}`)))
			testkit.Must(t, whole.Respond([]byte(`{"stream":"STATUS","seq":5,"batch":"b","count":2}`)))
			l.publish(t, "", "f")
			testkit.Must(t, wantWrite("f").Respond(ackOf(6)))
		})
	}
}

func TestPlainStatusIsNotRepeatedAfterItsAccessHasEnded(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*leaderless, *atomic.Bool){
		"deletion": func(l *leaderless, _ *atomic.Bool) {
			exists := func(context.Context, status.ConversationID) (bool, error) { return false, nil }
			testkit.Must(t, l.Discard(waitContext(t), "c1", exists))
		},
		"missed deletion": func(l *leaderless, _ *atomic.Bool) { l.dir.reuse("c1") },
		"revocation":      func(_ *leaderless, isRevoked *atomic.Bool) { isRevoked.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			var isRevoked atomic.Bool
			l := newLeaderless(t, intake.Deps{Senders: fakeSenders(func() *status.Error {
				if isRevoked.Load() {
					return status.ErrUnavailable
				}
				return nil
			})})
			l.publish(t, "", "sent")
			wantNext(t, l.stream, "sent")
			l.publish(t, "", "queued")
			end(l, &isRevoked)
			l.StreamFailed(time.Time{})
			testkit.Eventually(t, "both are rejected", func() bool { return l.Stats().Unanswered+l.Stats().Dropped == 2 })
			isRevoked.Store(false)
			l.publish(t, "", "later")
			testkit.Must(t, wantNext(t, l.stream, "later").Respond(ackOf(1)))
		})
	}
}

func TestStreamFailureNotifiesWaitingPublishers(t *testing.T) {
	t.Parallel()
	l := newLeaderless(t, intake.Deps{})
	replies, err := l.nc.SubscribeSync(nats.NewInbox())
	testkit.Must(t, err)
	l.publish(t, replies.Subject, "stored")
	testkit.Must(t, wantNext(t, l.stream, "stored").Respond(ackOf(1)))
	wantNext(t, replies, `"seq":1`)
	l.publish(t, replies.Subject, "lost")
	l.StreamFailed(time.Time{})
	wantNext(t, replies, "the stream failed")
	l.publish(t, replies.Subject, "lost")
	l.LeaderElected()
	wantNext(t, replies, "leader changed") // so the stored one has had no notice
}

// silentOwner takes every status, and leaves the replies to the test.
type silentOwner struct {
	recordingRuns
	requests chan struct{}
}

func (o silentOwner) RequestMsg(status.ConversationID, *nats.Msg, func([]byte)) {
	o.requests <- struct{}{}
}

func TestPlainDeltaIsRepeatedUntilItsOwnerConfirms(t *testing.T) {
	t.Parallel()
	owner := silentOwner{recordingRuns{taken: make(chan *nats.Msg, 8)}, make(chan struct{}, 1)}
	l := newLeaderless(t, intake.Deps{Runs: owner})
	next := func() *nats.Msg {
		testkit.Eventually(t, "the owner has a delta", func() bool { return len(owner.taken) > 0 })
		return <-owner.taken
	}
	testkit.Must(t, l.nc.Publish("submit.n1.c1.engine", []byte(`{"run":"r","append":"a","text":"x"}`)))
	testkit.Must(t, l.nc.Publish("submit.n1.c1._run", []byte(`{"op":"end","run":"r"}`)))
	lost := next()
	testkit.Must(t, l.nc.Publish(lost.Reply, status.ErrUnavailable.Response()))
	repeat := next()
	id := lost.Header.Get(status.HeaderMsgID)
	if ingest.IsPublishersID(id) || id == "" || repeat.Header.Get(status.HeaderMsgID) != id || !replysubject.IsPlain(repeat.Reply) {
		t.Errorf("got %v and then %v with the reply subject %s", lost.Header, repeat.Header, repeat.Reply)
	}
	if len(owner.requests) > 0 {
		t.Error("the end has overtaken the delta")
	}
	testkit.Must(t, l.nc.Publish(repeat.Reply, ackOf(1)))
	testkit.Eventually(t, "the owner has the end", func() bool { return len(owner.requests) > 0 })
}

func TestAcknowledgementsWaitForOneSharedCommit(t *testing.T) {
	t.Parallel()
	began := make(chan struct{}, 8)
	results := make(chan error)
	h := newFixtureWithOptions(t, intake.Options{Commit: func(context.Context) error {
		began <- struct{}{}
		return <-results
	}})
	viewer := h.subscribe(t, "status.c1.engine")
	nc := h.service(t)
	replies, err := nc.SubscribeSync(nc.NewInbox())
	testkit.Must(t, err)
	publish := func(id string) {
		testkit.Must(t, nc.PublishRequest("status.c1.engine", replies.Subject, fmt.Appendf(nil, `{"id":%q,"text":"hi"}`, id)))
	}
	publish("a")
	<-began
	for _, id := range []string{"a", "b", "c"} {
		publish(id)
	}
	for _, id := range []string{`"a"`, `"b"`, `"c"`} {
		wantNext(t, viewer, id)
	}
	// The stream's reply to this follows those to the statuses.
	_, err = h.nc.RequestMsg(&nats.Msg{Subject: status.IngestSubject("_", "_"), Header: nats.Header{nats.ExpectedStreamHdr: {"none"}}}, testkit.WaitLimit)
	testkit.Must(t, errors.Join(err, nc.FlushTimeout(testkit.WaitLimit)))
	if n, _, _ := replies.Pending(); n > 0 {
		t.Fatalf("%d replies have preceded the commit", n)
	}
	results <- nil
	wantNext(t, replies, `"seq":1}`)
	results <- nil
	for _, want := range []string{"duplicate", `"seq":2}`, `"seq":3}`} {
		wantNext(t, replies, want)
	}

	go func() { results <- errors.New("input/output error") }()
	if acks, refusal := storeBurst(t, h.intake, "c1", 1); len(acks) > 0 || !refusal.Is(status.ErrUnavailable) {
		t.Errorf("after a failed commit: %v, %v", acks, refusal)
	}
}

// publishNumbered publishes plain statuses, and calls disturb now and then. It checks that they are stored once, in order.
func publishNumbered(t *testing.T, service *nats.Conn, stream jetstream.Stream, disturb func()) {
	t.Helper()
	const count = 3000
	for n := range count {
		testkit.Must(t, service.Publish("status.c1.engine", fmt.Appendf(nil, `{"text":"%d"}`, n)))
		if n%10 == 0 {
			testkit.Must(t, service.FlushTimeout(testkit.WaitLimit))
		}
		if n%1000 == 505 {
			disturb()
		}
	}
	testkit.Eventually(t, "the last is stored", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // an election can lose the request
		defer cancel()
		_, err := stream.GetMsg(ctx, count)
		return err == nil
	})
	for n := range count {
		var m *jetstream.RawStreamMsg
		testkit.Eventually(t, "the replica has the status", func() bool {
			m, _ = stream.GetMsg(waitContext(t), uint64(n+1))
			return m != nil
		})
		if !strings.Contains(string(m.Data), fmt.Sprintf(`"text":"%d"`, n)) {
			t.Fatalf("sequence %d has the status %s", m.Sequence, m.Data)
		}
	}
}

func statusStream(t *testing.T, operator *nats.Conn) jetstream.Stream {
	t.Helper()
	js, err := jetstream.New(operator)
	testkit.Must(t, err)
	stream, err := js.Stream(waitContext(t), "STATUS")
	testkit.Must(t, err)
	return stream
}

func TestLostRepliesOfSingleServerCauseNoDuplicates(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	testkit.Must(t, h.intake.Stop(waitContext(t)))
	submissions := enginetest.Connect(t, h.engine, natsconf.ComponentBroadcaster)
	s, err := intake.New(h.nc, h.engine.Node(), complete(intake.Deps{}, h.dir), intake.Options{Submissions: submissions})
	testkit.Must(t, err)
	testkit.Must(t, s.Start(t.Context()))
	defer func() { testkit.Must(t, s.Stop(waitContext(t))) }()
	publishNumbered(t, h.service(t), statusStream(t, h.operator(t)), func() { testkit.Must(t, h.nc.ForceReconnect()) })
}
