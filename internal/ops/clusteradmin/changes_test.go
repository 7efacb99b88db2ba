package clusteradmin_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestAccessChangeReachesAllNodes(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	changes := make(chan directory.Change, 10)
	onChange := func(c directory.Change) { changes <- c }
	_, p1 := join(t, e, &fakeNode{node: "n1"})
	_, p2 := join(t, e, &fakeNode{node: "n2"})
	sender := clusteradmin.NewChangeNotifier(p1, func(directory.Change) { t.Error("the sender received its own change") })
	receiver := clusteradmin.NewChangeNotifier(p2, onChange)
	defer func() {
		for _, c := range []*clusteradmin.ChangeNotifier{sender, receiver} {
			if err := c.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		}
	}()
	testkit.Eventually(t, "n1 knows n2", func() bool { return len(p1.Others()) == 1 })
	want := directory.Change{Conversation: "c1", User: "alice"}
	post := sender.WrapWebhook(func(http.Header, []byte) error { return nil })
	if err := post(nil, []byte(`{"conversation":"c1","user":"alice"}`)); err != nil {
		t.Fatal(err)
	}
	refuse := sender.WrapWebhook(func(http.Header, []byte) error { return webhook.ErrForged })
	if err := refuse(nil, []byte(`{"conversation":"c2"}`)); !errors.Is(err, webhook.ErrForged) {
		t.Errorf("rejected change: %v", err)
	}
	select {
	case got := <-changes:
		if got != want {
			t.Errorf("n2 received %+v", got)
		}
	case <-time.After(testkit.WaitLimit):
		t.Fatal("n2 received nothing")
	}

	// A node that is stalled during a change must be told to recheck everything when it
	// returns.
	n3 := enginetest.Connect(t, e, natsconf.ComponentPeers)
	requests, err := n3.SubscribeSync("peers.ask.*.n1")
	if err != nil {
		t.Fatal(err)
	}
	hello := func() {
		t.Helper()
		if err := n3.Publish("peers.tell.hello.n3", []byte(`{"node":"n3","since":"2024-01-19T12:00:00Z"}`)); err != nil {
			t.Fatal(err)
		}
	}
	hello()
	testkit.Eventually(t, "n1 knows n3, which is silent", func() bool { return len(p1.Others()) == 2 && p1.Others()[1].Silent })
	sender.Broadcast(want)
	hello()
	for {
		m, err := requests.NextMsg(testkit.WaitLimit)
		if err != nil {
			t.Fatalf("n3 was not notified of the missed change: %v", err)
		}
		if strings.HasPrefix(m.Subject, "peers.ask.changed-missed.") {
			if !strings.Contains(string(m.Data), `"n3"`) {
				t.Errorf("reported %s", m.Data)
			}
			return
		}
	}
}

func TestDataNodePassesChangeOnAcrossCutLink(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	changes := make(chan directory.Change, 10)
	for _, node := range []peers.Node{{Name: "n2", Stores: true}, {Name: "edge"}} {
		p, err := peers.New(enginetest.Connect(t, e, natsconf.ComponentPeers, nats.NoEcho()), node, peers.Options{})
		testkit.Must(t, err)
		clusteradmin.NewChangeNotifier(p, func(c directory.Change) { changes <- c })
		testkit.Must(t, p.Start(t.Context()))
		defer p.Stop(context.Background())
	}
	n1 := enginetest.Connect(t, e, natsconf.ComponentPeers)
	testkit.Must(t, n1.Publish("peers.tell.changed-pass-on.n1", []byte(`{"change":{"conversation":"c1"},"nodes":["edge"]}`)))
	select {
	case got := <-changes:
		if got.Conversation != "c1" {
			t.Errorf("the edge received %+v", got)
		}
	case <-time.After(testkit.WaitLimit):
		t.Fatal("the edge received nothing")
	}
}
