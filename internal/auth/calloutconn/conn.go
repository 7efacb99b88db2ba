package calloutconn

import (
	"bytes"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// Conn is a callout connection that stays open after the authorization decision.
type Conn struct {
	wire     *wireConn
	dialer   *Dialer
	closed   atomic.Bool // set by Close
	released atomic.Bool // removed from the dialer's count
}

// CloseInfo describes why a Conn closed.
type CloseInfo struct {
	// Ours is true if the connection was closed locally, by Close.
	Ours bool
	// Last is the server's final -ERR line, or "" if there was none.
	Last string
	// ServerRuns is true if the connection's server is still running.
	ServerRuns bool
}

// Serve replies to the server's pings until the connection closes.
func (c *Conn) Serve() CloseInfo {
	defer c.release()
	last := c.serve()
	engine := c.dialer.engine
	serverRuns := !engine.Down() && c.wire.serverID == engine.ServerID()
	return CloseInfo{Ours: c.closed.Load(), Last: last, ServerRuns: serverRuns}
}

func (c *Conn) serve() (last string) {
	for {
		line, err := c.wire.readLine()
		isErr := bytes.HasPrefix(line, []byte("-ERR"))
		if err != nil || isErr {
			_ = c.wire.conn.Close()
			if isErr {
				return string(line)
			}
			return ""
		}
		if bytes.HasPrefix(line, []byte("PING")) {
			if _, err := c.wire.conn.Write([]byte(natsproto.PongLine)); err != nil {
				return ""
			}
		}
	}
}

// Close closes the connection. It is safe to call twice.
func (c *Conn) Close() {
	c.closed.Store(true)
	_ = c.wire.conn.Close()
	c.release()
}

// release decrements the dialer's count of open connections, at most once.
func (c *Conn) release() {
	if c.released.CompareAndSwap(false, true) {
		c.dialer.active.Add(-1)
	}
}
