package externalnats

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// silenceAwareDialer makes connections that fail when nothing has arrived for three ping intervals. nats.go
// counts only the replies to its pings, which wait behind all other data on a slow link.
type silenceAwareDialer struct{}

func (silenceAwareDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, nats.DefaultTimeout)
	if err != nil {
		return nil, err
	}
	return &silenceAwareConn{Conn: conn}, nil
}

type silenceAwareConn struct {
	net.Conn
	hasDeadline atomic.Bool // during the handshake
}

func (c *silenceAwareConn) SetDeadline(t time.Time) error {
	c.hasDeadline.Store(!t.IsZero())
	return c.Conn.SetDeadline(t)
}

// Read waits in parts, so that a stall of this process uses up only one of them.
func (c *silenceAwareConn) Read(p []byte) (int, error) {
	if c.hasDeadline.Load() {
		return c.Conn.Read(p)
	}
	for range 3 {
		if err := c.SetReadDeadline(time.Now().Add(pingInterval)); err != nil {
			return 0, err
		}
		if n, err := c.Conn.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
	}
	return 0, nats.ErrStaleConnection
}
