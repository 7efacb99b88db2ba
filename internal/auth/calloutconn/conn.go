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
func (k *Conn) Serve() CloseInfo {
	defer k.release()
	last := k.serve()
	return CloseInfo{Ours: k.closed.Load(), Last: last, ServerRuns: k.wire.serverID == k.dialer.engine.ServerID()}
}

func (k *Conn) serve() (last string) {
	for {
		line, err := k.wire.readLine()
		isErr := bytes.HasPrefix(line, []byte("-ERR"))
		if err != nil || isErr {
			_ = k.wire.conn.Close()
			if isErr {
				return string(line)
			}
			return ""
		}
		if bytes.HasPrefix(line, []byte("PING")) {
			if _, err := k.wire.conn.Write([]byte(natsproto.PongLine)); err != nil {
				return ""
			}
		}
	}
}

// Close closes the connection. It is safe to call twice.
func (k *Conn) Close() {
	k.closed.Store(true)
	_ = k.wire.conn.Close()
	k.release()
}

// release decrements the dialer's count of open connections, at most once.
func (k *Conn) release() {
	if k.released.CompareAndSwap(false, true) {
		k.dialer.active.Add(-1)
	}
}
