package inproc_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func startServer(t *testing.T) *server.Server {
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true, MaxPayload: 512 << 10, WriteDeadline: testkit.WaitLimit})
	testkit.Must(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("the server did not start")
	}
	return s
}

func connect(t *testing.T, provider nats.InProcessConnProvider, opts ...nats.Option) *nats.Conn {
	nc, err := nats.Connect("", append(opts, nats.InProcessServer(provider), nats.Timeout(testkit.WaitLimit), nats.ReconnectWait(time.Millisecond))...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

// withAndWithoutTap runs the test on both kinds of connection.
func withAndWithoutTap(t *testing.T, test func(t *testing.T, s *server.Server, provider nats.InProcessConnProvider)) {
	t.Parallel()
	t.Run("tap", func(t *testing.T) { s := startServer(t); test(t, s, inproc.NewTap(s)) })
	t.Run("no tap", func(t *testing.T) { s := startServer(t); test(t, s, s) })
}

func describe(subject, reply string, h map[string][]string, data []byte) string {
	return fmt.Sprintf("%s %q %q %s", subject, reply, natsproto.AppendFields(nil, h), data)
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(testkit.WaitLimit):
		t.Fatal("nothing arrived")
	}
	return v
}

// Messages published alternately by a Writer and by nats.go reach a Handler and a subscription
// of nats.go on the same connection unchanged and in order.
func TestAgreesWithNATSGo(t *testing.T) {
	withAndWithoutTap(t, func(t *testing.T, _ *server.Server, provider nats.InProcessConnProvider) {
		const n = 1000
		nc := connect(t, provider)
		tapped, viaNATSGo := make(chan string, n), make(chan *nats.Msg, n)
		_, err := inproc.Subscribe(nc, "a.*", "", inproc.Handler{Message: func(m *inproc.Msg) {
			h, _ := natsproto.ParseHeader(m.Header)
			tapped <- describe(string(m.Subject), string(m.Reply), h.Map(), m.Data)
		}})
		testkit.Must(t, err)
		_, err = nc.ChanSubscribe("a.*", viaNATSGo)
		testkit.Must(t, err)
		random, w := rand.New(rand.NewPCG(1, 2)), inproc.NewWriter(nc)
		var sent []string
		for i := range n {
			m := &nats.Msg{Subject: "a." + strconv.Itoa(i), Data: bytes.Repeat([]byte("PING\r\n"), random.IntN(100))}
			if i%400 == 0 {
				m.Data = bytes.Repeat([]byte("x"), 400<<10)
			}
			if random.IntN(2) == 0 {
				m.Reply = "reply." + strconv.Itoa(i)
			}
			if random.IntN(2) == 0 {
				m.Header = nats.Header{"A": {"1", "2: 3"}, "Empty": {""}}
			}
			sent = append(sent, describe(m.Subject, m.Reply, m.Header, m.Data))
			if random.IntN(20) > 0 {
				testkit.Must(t, w.Publish(m.Subject, m.Reply, natsproto.AppendFields(nil, m.Header), m.Data))
				continue
			}
			testkit.Must(t, w.Flush())
			testkit.Must(t, nc.PublishMsg(m))
			if random.IntN(2) == 0 {
				testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
			}
		}
		testkit.Must(t, w.Flush())
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		if inproc.Tapped(nc) && len(tapped) != n {
			t.Fatalf("%d of %d messages were handled when Flush returned", len(tapped), n)
		}
		for i, want := range sent {
			m := receive(t, viaNATSGo)
			if got, other := receive(t, tapped), describe(m.Subject, m.Reply, m.Header, m.Data); got != want || other != want {
				t.Fatalf("message %d: the handler got %.200q, nats.go %.200q, want %.200q", i, got, other, want)
			}
		}
		if err := w.Publish("a.b", "", nil, make([]byte, 513<<10)); !errors.Is(err, nats.ErrMaxPayload) {
			t.Errorf("an oversized message: %v", err)
		}
	})
}

// A handler replies from the read loop, across a reconnect, until its subscription is drained.
func TestHandlerRepliesAcrossReconnect(t *testing.T) {
	withAndWithoutTap(t, func(t *testing.T, s *server.Server, provider nats.InProcessConnProvider) {
		reconnected, closed := make(chan bool, 1), make(chan bool, 1)
		nc := connect(t, provider, nats.ReconnectHandler(func(*nats.Conn) { reconnected <- true }))
		w := inproc.NewWriter(nc)
		sub, err := inproc.Subscribe(nc, "echo", "group", inproc.Handler{
			Message: func(m *inproc.Msg) { _ = w.Publish(string(m.Reply), "", nil, m.Data) },
			Idle:    func() { _ = w.Flush() },
			Closed:  func() { closed <- true },
		})
		testkit.Must(t, err)
		client, replies := connect(t, s), make(chan *nats.Msg, 2000)
		_, err = client.ChanSubscribe("reply", replies)
		testkit.Must(t, err)
		for round := range 2 {
			testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
			for i := range cap(replies) {
				testkit.Must(t, client.PublishRequest("echo", "reply", []byte(strconv.Itoa(i))))
			}
			if round == 1 {
				testkit.Must(t, client.FlushTimeout(testkit.WaitLimit))
				testkit.Must(t, sub.Drain())
				receive(t, closed)
			}
			for i := range cap(replies) {
				if got := string(receive(t, replies).Data); got != strconv.Itoa(i) {
					t.Fatalf("reply %d is %q", i, got)
				}
			}
			if round == 0 {
				id, err := nc.GetClientID()
				testkit.Must(t, err)
				testkit.Must(t, s.DisconnectClientByID(id))
				receive(t, reconnected)
			}
		}
	})
}

func TestFirstMessageDoesNotRaceWithSubscribe(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	var dropped atomic.Int64 // a message that reaches nats.go causes a slow consumer error
	nc := connect(t, inproc.NewTap(s), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) { dropped.Add(1) }))
	var subscribers sync.WaitGroup
	for i := range 4 {
		subscribers.Go(func() {
			subject := strconv.Itoa(i)
			for range 200 {
				_ = nc.Publish(subject, nil) // wakes the flusher, which may send the SUB early
				got := make(chan bool, 2)
				sub, err := inproc.Subscribe(nc, subject, "", inproc.Handler{Message: func(*inproc.Msg) { got <- true }})
				if err = errors.Join(err, nc.Publish(subject, nil), nc.FlushTimeout(testkit.WaitLimit), sub.Unsubscribe()); err != nil || len(got) != 1 {
					t.Errorf("%d messages, %v", len(got), err)
					return
				}
			}
		})
	}
	subscribers.Wait()
	if dropped.Load() != 0 || nc.NumSubscriptions() != 0 {
		t.Errorf("%d errors, %d subscriptions left", dropped.Load(), nc.NumSubscriptions())
	}
}
