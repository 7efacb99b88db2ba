package intake_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// corruptingDialer creates connections that remove the colon from one header line.
type corruptingDialer struct{ net.Dialer }

func (s *corruptingDialer) Dial(network, address string) (net.Conn, error) {
	c, err := s.Dialer.Dial(network, address)
	return corruptingConn{c}, err
}

type corruptingConn struct{ net.Conn }

func (c corruptingConn) Write(p []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(p, []byte("Spoilt: "), []byte("Spoilt; ")))
}

// Storing the status without its headers would lose the id, so a retry would be stored twice.
func TestRejectsStatusWithMalformedHeaders(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	js, err := jetstream.New(h.service(t, nats.SetCustomDialer(&corruptingDialer{})), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	_, err = js.PublishMsg(waitContext(t), &nats.Msg{
		Subject: "status.c1.engine", Data: []byte(`{"text":"hi"}`), Header: nats.Header{"Nats-Msg-Id": {"7"}, "Spoilt": {"x"}},
	})
	var api *jetstream.APIError
	if !errors.As(err, &api) || int(api.ErrorCode) != status.ErrBadHeader.ErrCode {
		t.Errorf("got %v, want the error %d", err, status.ErrBadHeader.ErrCode)
	}
}

// otherSystem connects to a plain nats-server with JetStream.
func otherSystem(t *testing.T) *nats.Conn {
	t.Helper()
	srv, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: t.TempDir()})
	testkit.Must(t, err)
	srv.Start()
	t.Cleanup(func() { srv.Shutdown(); srv.WaitForShutdown() })
	if !srv.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("the other server did not start")
	}
	nc, err := nats.Connect("", nats.InProcessServer(srv))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

func TestAcceptsExpectedStreamAndRepublishedStatuses(t *testing.T) {
	t.Parallel()
	h, other := newFixture(t), otherSystem(t)
	theirs, err := jetstream.New(other)
	testkit.Must(t, err)
	_, err = theirs.CreateStream(waitContext(t), jetstream.StreamConfig{
		Name: "ORDERS", Subjects: []string{"orders.*"}, FirstSeq: 900, AllowMsgTTL: true,
		RePublish: &jetstream.RePublish{Source: "orders.*", Destination: "status.{{wildcard(1)}}.engine"},
	})
	testkit.Must(t, err)
	copies, err := other.SubscribeSync("status.*.*")
	testkit.Must(t, err)
	ours, err := jetstream.New(h.service(t))
	testkit.Must(t, err)
	listener := h.subscribe(t, "status.*.*")
	expectStored := func(ack *jetstream.PubAck, id string) {
		t.Helper()
		m, err := listener.NextMsgWithContext(waitContext(t))
		testkit.Must(t, err)
		var got []string
		for name, values := range m.Header {
			if name != "Nats-Time-Stamp" && name != "Nats-Last-Sequence" && name != "Nats-Subject" {
				got = append(got, name+"="+strings.Join(values, ","))
			}
		}
		slices.Sort(got)
		if want := fmt.Sprintf("[Nats-Msg-Id=c1.engine.%s Nats-Sequence=%d Nats-Stream=STATUS]", id, ack.Sequence); fmt.Sprint(got) != want {
			t.Errorf("got the headers %v, want %s", got, want)
		}
	}

	for path, uncached := range map[string]bool{"fast": false, "slow": true} {
		h.dir.mu.Lock()
		h.dir.uncached = map[status.ConversationID]bool{"c1": uncached}
		h.dir.mu.Unlock()
		payload := []byte(`{"text":"hi"}`)
		ack, err := ours.Publish(waitContext(t), "status.c1.engine", payload, jetstream.WithMsgID(path), jetstream.WithExpectStream("STATUS"))
		testkit.Must(t, err)
		expectStored(ack, path)

		id := path + "-copy"
		_, err = theirs.Publish(waitContext(t), "orders.c1", payload, jetstream.WithMsgID(id), jetstream.WithExpectStream("ORDERS"), jetstream.WithMsgTTL(testkit.WaitLimit))
		testkit.Must(t, err)
		m, err := copies.NextMsgWithContext(waitContext(t))
		testkit.Must(t, err)
		ack, err = ours.PublishMsg(waitContext(t), m)
		testkit.Must(t, err)
		expectStored(ack, id)
		if ack, err = ours.PublishMsg(waitContext(t), m); err != nil || !ack.Duplicate {
			t.Errorf("%s: a second copy got %+v and %v, want a duplicate", path, ack, err)
		}
	}
}
