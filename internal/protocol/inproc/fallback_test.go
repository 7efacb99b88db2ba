package inproc

import (
	"slices"
	"strconv"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestTapKeepsItsOrderWithoutThePrivateField(t *testing.T) {
	t.Parallel()
	srv, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	testkit.Must(t, err)
	srv.Start()
	defer srv.Shutdown()
	tap := NewTap(srv)
	tap.isFast = false
	nc, err := nats.Connect("", nats.InProcessServer(tap), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer nc.Close()
	var got, want []string
	for _, subject := range []string{"0", "1", "2"} {
		_, err := Subscribe(nc, subject, "", Handler{Message: func(m *Msg) { got = append(got, string(m.Data)) }})
		testkit.Must(t, err)
	}
	for i := range 1000 {
		want = append(want, strconv.Itoa(i))
		testkit.Must(t, nc.Publish(strconv.Itoa(i%3), []byte(want[i])))
	}
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	if !slices.Equal(got, want) {
		t.Errorf("before the flush ended, the handlers got %v", got)
	}
}
