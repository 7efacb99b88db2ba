//go:build integration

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
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// blockingDialer blocks the second dial, which is the first reconnect, until release is closed.
type blockingDialer struct {
	engine  *engine.Engine
	dials   atomic.Int32
	blocked chan struct{} // closed when the dial starts blocking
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

// Connect must not deadlock with a connection that is reconnecting at the same time, as happens
// after a server restart.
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
		for range 100 { // runs while Connect records the new connection
			e.ClientURL()
			time.Sleep(time.Millisecond)
		}
	}()
	select {
	case <-answered:
	case <-time.After(20 * time.Second):
		t.Error("ClientURL is blocked")
	}
	close(d.release)
	if err := <-connectErr; err != nil {
		t.Error(err)
	}
}

// slowDialer simulates a server that is starved of CPU for a while.
type slowDialer struct {
	engine *engine.Engine
	delay  time.Duration
}

// InProcessConn implements nats.InProcessConnProvider.
func (d slowDialer) InProcessConn() (net.Conn, error) {
	conn, err := d.engine.Server().InProcessConn()
	return slowConn{conn, time.Now().Add(d.delay)}, err
}

// slowConn blocks reads until readyAt.
type slowConn struct {
	net.Conn
	readyAt time.Time
}

func (c slowConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.readyAt))
	return c.Conn.Read(p)
}

// On an overloaded machine, a slow handshake must not fail startup with "read pipe: i/o
// timeout".
func TestConnectToleratesSlowHandshake(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	late := slowDialer{engine: e, delay: nats.DefaultTimeout + time.Second/2}
	if _, err := e.Connect(natsconf.ComponentEdge, nats.InProcessServer(late)); err != nil {
		t.Fatal(err)
	}
}

// slowLogin holds back the PING that ends a client's handshake.
type slowLogin struct {
	net.Conn
	engine *engine.Engine
}

// InProcessConn implements nats.InProcessConnProvider.
func (c slowLogin) InProcessConn() (net.Conn, error) {
	conn, err := c.engine.Server().InProcessConn()
	return slowLogin{Conn: conn}, err
}

func (c slowLogin) Write(p []byte) (int, error) {
	if string(p) == "PING\r\n" {
		time.Sleep(3 * time.Second) // by default, nats-server sends its first PING within 2.4 s of CONNECT
	}
	return c.Conn.Write(p)
}

func TestSlowLoginSucceeds(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	if _, err := e.Connect(natsconf.ComponentEdge, nats.InProcessServer(slowLogin{engine: e}), nats.Timeout(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
}
