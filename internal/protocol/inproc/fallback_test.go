package inproc

import (
	"reflect"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// It changes a package variable, so it is not parallel.
func TestTapPassesEverythingOnWithoutThePrivateField(t *testing.T) {
	defer func(found reflect.StructField) { sidField = found }(sidField)
	sidField = reflect.StructField{}
	srv, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	testkit.Must(t, err)
	srv.Start()
	defer srv.Shutdown()
	nc, err := nats.Connect("", nats.InProcessServer(NewTap(srv)), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer nc.Close()
	out := NewWriter(nc)
	_, err = Subscribe(nc, "echo", "", Handler{
		Message: func(m *Msg) { _ = out.Publish(string(m.Reply), "", nil, m.Data) },
		Idle:    func() { _ = out.Flush() },
	})
	testkit.Must(t, err)
	if reply, err := nc.Request("echo", []byte("hello"), testkit.WaitLimit); err != nil || string(reply.Data) != "hello" {
		t.Errorf("got %v, %v", reply, err)
	}
}
