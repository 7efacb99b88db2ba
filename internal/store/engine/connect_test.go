package engine_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// door is the way to the server. Who comes back by it waits in it until it opens.
type door struct {
	engine  *engine.Engine
	came    atomic.Int32
	entered chan struct{} // closed by the one who waits
	opens   chan struct{}
}

// InProcessConn implements nats.InProcessConnProvider.
func (d *door) InProcessConn() (net.Conn, error) {
	if d.came.Add(1) == 2 {
		close(d.entered)
		<-d.opens
	}
	return d.engine.Server().InProcessConn()
}

// After a restart of the server all parts stood still for ever, now and then: one
// connection was made while another one came back.
func TestTheEngineAnswersWhileAConnectionComesBack(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	d := &door{engine: e, entered: make(chan struct{}), opens: make(chan struct{})}
	back, err := e.Connect(natsconf.PartEdge, nats.InProcessServer(d))
	if err != nil {
		t.Fatal(err)
	}
	if err := back.ForceReconnect(); err != nil {
		t.Fatal(err)
	}
	<-d.entered

	connected, made := make(chan struct{}), make(chan error, 1)
	go func() {
		_, err := e.Connect(natsconf.PartEdge, nats.ConnectHandler(func(*nats.Conn) { close(connected) }))
		made <- err
	}()
	<-connected
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		for range 100 { // meanwhile the engine remembers the new connection
			e.ClientURL()
			time.Sleep(time.Millisecond)
		}
	}()
	select {
	case <-answered:
	case <-time.After(20 * time.Second):
		t.Error("the engine does not answer")
	}
	close(d.opens)
	if err := <-made; err != nil {
		t.Error(err)
	}
}

// lateDoor is the way to a server that gets no processor for a while.
type lateDoor struct {
	engine *engine.Engine
	by     time.Duration
}

// InProcessConn implements nats.InProcessConnProvider.
func (d lateDoor) InProcessConn() (net.Conn, error) {
	conn, err := d.engine.Server().InProcessConn()
	return lateConn{conn, time.Now().Add(d.by)}, err
}

// lateConn has nothing to read before a time.
type lateConn struct {
	net.Conn
	from time.Time
}

func (c lateConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.from))
	return c.Conn.Read(p)
}

// On a machine with no processor to spare, serve ended at its start: "cannot connect
// streams: read pipe: i/o timeout".
func TestAPartWaitsForAServerThatGreetsLate(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	late := lateDoor{engine: e, by: nats.DefaultTimeout + time.Second/2}
	if _, err := e.Connect(natsconf.PartEdge, nats.InProcessServer(late)); err != nil {
		t.Fatal(err)
	}
}
