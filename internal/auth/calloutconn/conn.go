package calloutconn

import (
	"bytes"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// Kept is a link that lives on after its verdict.
type Conn struct {
	wire     *wireConn
	dialer   *Dialer
	closed   atomic.Bool // by Close
	released atomic.Bool // counted out
}

// End is how a kept link has ended.
type CloseInfo struct {
	// Ours is true when Close has ended it.
	Ours bool
	// Last is the server's last word, its -ERR; "" if it had none.
	Last string
	// ServerRuns is true when the server that the link led to is there still.
	ServerRuns bool
}

// Serve answers the server's pings until the link ends.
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

// Close ends the link. Closing twice is fine.
func (k *Conn) Close() {
	k.closed.Store(true)
	_ = k.wire.conn.Close()
	k.release()
}

// leave counts the link out, once.
func (k *Conn) release() {
	if k.released.CompareAndSwap(false, true) {
		k.dialer.active.Add(-1)
	}
}
