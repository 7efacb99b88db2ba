package directget_test

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startStream starts a server with the stream S, and stores the messages in it.
func startStream(t *testing.T, messages ...*nats.Msg) *nats.Conn {
	t.Helper()
	s, err := server.NewServer(&server.Options{JetStream: true, StoreDir: t.TempDir(), DontListen: true, NoSigs: true, NoLog: true})
	testkit.Must(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(testkit.WaitLimit) {
		t.Fatal("the server is not ready")
	}
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", Subjects: []string{"s.*"}, AllowDirect: true})
	testkit.Must(t, err)
	for _, m := range messages {
		_, err := js.PublishMsg(t.Context(), m)
		testkit.Must(t, err)
	}
	return nc
}

func TestGetReturnsMatchingMessages(t *testing.T) {
	t.Parallel()
	nc := startStream(t, nats.NewMsg("s.a"), nats.NewMsg("s.b"), nats.NewMsg("s.a"), nats.NewMsg("s.a"))
	for name, c := range map[string]struct {
		req  directget.Request
		want []uint64
		end  directget.End
	}{
		"single":                   {directget.Request{LastFor: "s.b"}, []uint64{2}, directget.End{}},
		"single without a match":   {directget.Request{LastFor: "s.c"}, nil, directget.End{}},
		"partial batch":            {directget.Request{Seq: 1, NextFor: "s.a", Batch: 2}, []uint64{1, 3}, directget.End{Pending: 1}},
		"last batch":               {directget.Request{Seq: 2, NextFor: "s.a", Batch: 5}, []uint64{3, 4}, directget.End{}},
		"batch without a match":    {directget.Request{Seq: 5, NextFor: "s.a", Batch: 5}, nil, directget.End{}},
		"start time":               {directget.Request{StartTime: time.Unix(1, 0), NextFor: ">", Batch: 1}, []uint64{1}, directget.End{Pending: 3}},
		"last of each":             {directget.Request{MultiLast: []string{"s.*"}}, []uint64{2, 4}, directget.End{UpTo: 4}},
		"last of each, none match": {directget.Request{MultiLast: []string{"s.c"}}, nil, directget.End{}},
	} {
		var got []uint64
		end, err := directget.Get(t.Context(), nc, "S", c.req, func(m directget.Message) { got = append(got, m.Sequence) })
		if err != nil || !reflect.DeepEqual(got, c.want) || end != c.end {
			t.Errorf("%s: got %v, %+v, %v; want %v, %+v", name, got, end, err, c.want, c.end)
		}
	}
}

func TestGetKeepsPublisherHeadersAndIgnoresForgedOnes(t *testing.T) {
	t.Parallel()
	nc := startStream(t, &nats.Msg{Subject: "s.a", Header: nats.Header{"Status": {"404"}, nats.JSSequence: {"99"}}})
	var got directget.Message
	_, err := directget.Get(t.Context(), nc, "S", directget.Request{Seq: 1, Batch: 2}, func(m directget.Message) { got = m })
	testkit.Must(t, err)
	if got.Subject != "s.a" || got.Sequence != 1 || got.Time.IsZero() || !reflect.DeepEqual(nats.Header(got.Header.Map()), nats.Header{"Status": {"404"}}) {
		t.Errorf("got %+v", got)
	}
}

func TestGetReportsErrorStatuses(t *testing.T) {
	t.Parallel()
	nc := startStream(t)
	unexpected := func(m directget.Message) { t.Errorf("got %+v", m) }
	if _, err := directget.Get(t.Context(), nc, "OTHER", directget.Request{Seq: 1}, unexpected); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("unknown stream: %v", err)
	}
	_, err := directget.Get(t.Context(), nc, "S", directget.Request{Seq: 1, LastFor: "s.a"}, unexpected)
	if rejected, ok := errors.AsType[*directget.StatusError](err); !ok || rejected.Code != 408 {
		t.Errorf("contradictory request: %v", err)
	}
}
