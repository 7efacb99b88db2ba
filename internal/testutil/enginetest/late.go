package enginetest

import (
	"bytes"
	"net"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// LateReplies is a connection that receives nothing between its first publish to a subject prefix and
// the second, so that a write is stored but times out.
type LateReplies struct {
	net.Conn
	server    nats.InProcessConnProvider
	operation []byte
	publishes atomic.Int64
	retried   chan struct{}
}

// NewLateReplies returns a LateReplies for messages with headers.
func NewLateReplies(prefix string) *LateReplies {
	return &LateReplies{operation: []byte("HPUB " + prefix), retried: make(chan struct{})}
}

// Use is a nats.Option for engine.Engine.Connect.
func (c *LateReplies) Use(o *nats.Options) error {
	c.server = o.InProcessServer
	o.InProcessServer = c
	return nil
}

// Publishes counts the messages with the prefix.
func (c *LateReplies) Publishes() int64 { return c.publishes.Load() }

// InProcessConn implements nats.InProcessConnProvider.
func (c *LateReplies) InProcessConn() (_ net.Conn, err error) {
	c.Conn, err = c.server.InProcessConn()
	return c, err
}

// Write implements net.Conn.
func (c *LateReplies) Write(p []byte) (int, error) {
	if bytes.Contains(p, c.operation) && c.publishes.Add(1) == 2 {
		close(c.retried)
	}
	return c.Conn.Write(p)
}

// Read implements net.Conn.
func (c *LateReplies) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.publishes.Load() == 1 {
		<-c.retried
	}
	return n, err
}
