//go:build integration

package intake_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// If the three Services shared one service's statuses, they would reorder them.
func TestClusterStoresStatusesInOrderViaLocalNode(t *testing.T) {
	t.Parallel()
	engines, options := enginetest.StartCluster(t)
	dir := &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1", Owner: "ann"}}}
	var services []*intake.Service
	for _, e := range engines {
		b, err := intake.New(enginetest.Connect(t, e, natsconf.ComponentBroadcaster), e.Node(), complete(intake.Deps{}, dir), intake.Options{})
		testkit.Must(t, err)
		testkit.Must(t, b.Start(waitContext(t)))
		t.Cleanup(func() { testkit.Must(t, b.Stop(waitContext(t))) })
		services = append(services, b)
	}
	const perNode = 500
	for i, e := range engines {
		js, err := jetstream.New(enginetest.Dial(t, e, options[i].Keys.Service))
		testkit.Must(t, err)
		for n := range perNode {
			_, err := js.PublishAsync("status.c1.engine", fmt.Appendf(nil, `{"text":"%d"}`, i*perNode+n))
			testkit.Must(t, err)
		}
		select {
		case <-js.PublishAsyncComplete():
		case <-waitContext(t).Done():
			t.Fatalf("the statuses of %s are not acknowledged", e.Node())
		}
	}
	for i, b := range services {
		if n := b.Stats().Received; n != perNode {
			t.Errorf("%s received %d statuses, want the %d published on that node", engines[i].Node(), n, perNode)
		}
	}
	operator, err := jetstream.New(enginetest.Dial(t, engines[0], options[0].Keys.Operator, nats.CustomInboxPrefix(status.InboxOperator)))
	testkit.Must(t, err)
	stream, err := operator.Stream(waitContext(t), "STATUS")
	testkit.Must(t, err)
	for n := range perNode * len(engines) {
		m, err := stream.GetMsg(waitContext(t), uint64(n+1))
		testkit.Must(t, err)
		if want := fmt.Sprintf(`"text":"%d"`, n); !strings.Contains(string(m.Data), want) {
			t.Fatalf("sequence %d has the status %s, want one with %s", m.Sequence, m.Data, want)
		}
	}
}

// startClustered starts a cluster, and a Service on one node.
func startClustered(t *testing.T) (service, operator, broadcaster *nats.Conn) {
	t.Helper()
	engines, options := enginetest.StartCluster(t)
	e := engines[0]
	dir := &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1", Owner: "ann"}}}
	broadcaster = enginetest.Connect(t, e, natsconf.ComponentBroadcaster)
	s, err := intake.New(broadcaster, e.Node(), complete(intake.Deps{}, dir), intake.Options{Clustered: true})
	testkit.Must(t, err)
	testkit.Must(t, s.Start(waitContext(t)))
	t.Cleanup(func() { testkit.Must(t, s.Stop(waitContext(t))) })
	operator = enginetest.Dial(t, e, options[0].Keys.Operator, nats.CustomInboxPrefix(status.InboxOperator))
	return enginetest.Dial(t, e, options[0].Keys.Service), operator, broadcaster
}

// A leader that steps down is replaced within milliseconds, long before a reply is overdue.
func TestPlainStatusesKeepTheirOrderThroughElections(t *testing.T) {
	t.Parallel()
	service, operator, _ := startClustered(t)
	replies, err := operator.SubscribeSync(operator.NewInbox())
	testkit.Must(t, err)
	publishNumbered(t, service, statusStream(t, operator), func() {
		testkit.Must(t, operator.PublishRequest("$JS.API.STREAM.LEADER.STEPDOWN.STATUS", replies.Subject, nil))
	})
	wantNext(t, replies, `"success":true`)
}

// A leader that is elected in the middle of a write gets only its end.
func TestStreamStoresNoLinkWithoutThoseBeforeIt(t *testing.T) {
	t.Parallel()
	_, _, nc := startClustered(t)
	inbox := replysubject.Inbox(nc.NewInbox())
	replies, err := nc.SubscribeSync(inbox.All())
	testkit.Must(t, err)
	send := func(token uint64, indexes ...int) {
		for _, index := range indexes {
			reply := inbox.AppendLink(nil, replysubject.Chain{Sender: "test", Token: token, Length: 3}, index)
			testkit.Must(t, nc.PublishRequest(status.IngestSubject("c1", "engine"), string(reply), []byte("{}")))
		}
	}
	send(1, 2)
	wantNext(t, replies, `"error"`)
	send(2, 0, 1, 2)
	wantNext(t, replies, `"type":"ack"`)
	wantNext(t, replies, `"seq":3,"batch":"test2","count":3`)
	send(3, 0, 2)
	wantNext(t, replies, `"type":"ack"`)
	wantNext(t, replies, `"type":"gap"`)
	wantNext(t, replies, `"seq":4,"batch":"test3","count":1`)
}
