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
type blockingDialer struct {
	engine  *engine.Engine
	dials   atomic.Int32
	blocked chan struct{} // closed by the one who waits
	release chan struct{}
}

// InProcessConn implements nats.InProcessConnProvider.
func (d *blockingDialer) InProcessConn() (net.Conn, error) {
	if d.dials.Add(1) == 2 {
		close(d.blocked)
		<-d.release
	}
	return d.engine.Server().InProcessConn()
}

// After a restart of the server all parts stood still for ever, now and then: one
// connection was made while another one came back.
func TestConnectDoesNotDeadlockDuringReconnect(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	d := &blockingDialer{engine: e, blocked: make(chan struct{}), release: make(chan struct{})}
	reconnecting, err := e.Connect(natsconf.ComponentEdge, nats.InProcessServer(d))
	if err != nil {
		t.Fatal(err)
	}
	if err := reconnecting.ForceReconnect(); err != nil {
		t.Fatal(err)
	}
	<-d.blocked

	connected, connectErr := make(chan struct{}), make(chan error, 1)
	go func() {
		_, err := e.Connect(natsconf.ComponentEdge, nats.ConnectHandler(func(*nats.Conn) { close(connected) }))
		connectErr <- err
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
	close(d.release)
	if err := <-connectErr; err != nil {
		t.Error(err)
	}
}

// lateDoor is the way to a server that gets no processor for a while.
type slowDialer struct {
	engine *engine.Engine
	delay  time.Duration
}

// InProcessConn implements nats.InProcessConnProvider.
func (d slowDialer) InProcessConn() (net.Conn, error) {
	conn, err := d.engine.Server().InProcessConn()
	return slowConn{conn, time.Now().Add(d.delay)}, err
}

// lateConn has nothing to read before a time.
type slowConn struct {
	net.Conn
	readyAt time.Time
}

func (c slowConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.readyAt))
	return c.Conn.Read(p)
}

// On a machine with no processor to spare, serve ended at its start: "cannot connect
// streams: read pipe: i/o timeout".
func TestConnectToleratesSlowHandshake(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	late := slowDialer{engine: e, delay: nats.DefaultTimeout + time.Second/2}
	if _, err := e.Connect(natsconf.ComponentEdge, nats.InProcessServer(late)); err != nil {
		t.Fatal(err)
	}
}
