package inproc_test

import (
	"reflect"
	"strconv"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNATSSubscriptionHasSIDField(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	nc := connect(t, s)
	for _, subject := range []string{"a", "b"} {
		sub, err := nc.SubscribeSync(subject)
		testkit.Must(t, err)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		field := reflect.ValueOf(sub).Elem().FieldByName("sid")
		if !field.CanInt() {
			t.Fatal("nats.Subscription has no integer field sid, which Subscribe reads")
		}
		list, err := s.Subsz(&server.SubszOptions{Subscriptions: true, Test: subject})
		testkit.Must(t, err)
		if len(list.Subs) != 1 || list.Subs[0].Sid != strconv.FormatInt(field.Int(), 10) {
			t.Errorf("the field is %d, but the server has %+v", field.Int(), list.Subs)
		}
	}
}

func TestNATSWritesBacklogInAlignedChunks(t *testing.T) {
	t.Parallel()
	const n = 2000
	s := startServer(t)
	nc, publisher := connect(t, inproc.NewTap(s)), connect(t, s)
	queued, backlogs := make(chan struct{}), make(chan bool, n)
	release := sync.OnceFunc(func() { close(queued) })
	defer release()
	_, err := inproc.Subscribe(nc, "a", "", inproc.Handler{Message: func(m *inproc.Msg) {
		<-queued
		backlogs <- m.Backlog
	}})
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	for range n {
		testkit.Must(t, publisher.Publish("a", make([]byte, 999)))
	}
	testkit.Must(t, publisher.FlushTimeout(testkit.WaitLimit))
	release()
	marked := 0
	for range n {
		if receive(t, backlogs) {
			marked++
		}
	}
	if marked < n/2 || marked == n {
		t.Errorf("%d of %d queued messages were marked as backlog, want most but not all", marked, n)
	}
}
