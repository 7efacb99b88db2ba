package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

const (
	// poolSize is the number of connections, and so of pending requests.
	poolSize = 16
	// maxIdleTime is how long an unused connection is kept. Statuswire closes it after a minute.
	maxIdleTime = 30 * time.Second
)

// requestPool sends HTTP requests on kept-alive connections. The publisher writes each
// request itself, on the first idle connection, and does not wait for the response.
type requestPool struct {
	host    string           // the server's address; set it before the first request
	idle    chan *pooledConn // connections without a pending request
	readers sync.WaitGroup
	failure loadtest.FirstError
}

type pooledConn struct {
	conn    net.Conn // nil before the first request
	in      *bufio.Reader
	usedAt  time.Time
	request []byte
	sent    chan struct{} // signalled after each request
}

// newRequestPool returns a pool that is closed when e is stopped. Create it before its server,
// so that the server is stopped first, which fails any pending requests.
func (e *env) newRequestPool() *requestPool {
	pool := &requestPool{idle: make(chan *pooledConn, poolSize)}
	for range poolSize {
		c := &pooledConn{sent: make(chan struct{}, 1)}
		pool.readers.Go(func() { pool.read(c) }) // returns after closeConns
		pool.idle <- c
	}
	e.onStop(pool.closeConns)
	return pool
}

// post sends a JSON body. credentials is a header line without its CRLF.
func (p *requestPool) post(path, credentials string, body []byte) error {
	c := <-p.idle
	if err := c.ensureOpen(p.host); err != nil {
		p.idle <- c
		return err
	}
	c.usedAt = time.Now()
	c.request = fmt.Appendf(c.request[:0], "POST %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, p.host, credentials, len(body), body)
	_, err := c.conn.Write(c.request)
	c.sent <- struct{}{}
	return err
}

// ensureOpen dials unless the connection was used recently. Call it only to send a request:
// Statuswire closes a new connection after five seconds without one.
func (c *pooledConn) ensureOpen(address string) error {
	if c.conn != nil && time.Since(c.usedAt) < maxIdleTime {
		return nil
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	c.close()
	c.conn = conn
	c.in = bufio.NewReader(conn)
	return nil
}

func (c *pooledConn) close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
}

// hasPending reports whether a request is waiting for its response.
func (p *requestPool) hasPending() bool { return len(p.idle) < poolSize }

// read reads the responses on one connection.
func (p *requestPool) read(c *pooledConn) {
	for range c.sent {
		_, err := readPublishResponse(c.in)
		p.failure.Record(err)
		p.idle <- c
	}
}

// readPublishResponse returns the body of the next response, and an error if the server
// rejected the publish.
func readPublishResponse(in *bufio.Reader) ([]byte, error) {
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("the server rejected a publish: %s: %.300s", response.Status, body)
	}
	return body, cmp.Or(err, errorInBody(body))
}

// flush waits for all responses and returns the first failure.
func (p *requestPool) flush(ctx context.Context) error {
	var all []*pooledConn
	defer func() {
		for _, c := range all {
			p.idle <- c
		}
	}()
	for len(all) < poolSize {
		select {
		case c := <-p.idle:
			all = append(all, c)
		case <-ctx.Done():
			return errors.Join(errTooSlow, fmt.Errorf("the server did not reply to every publish: %w", ctx.Err()))
		}
	}
	return p.failure.Err()
}

// closeConns closes each connection as soon as it is idle.
func (p *requestPool) closeConns() {
	for range poolSize {
		c := <-p.idle
		c.close()
		close(c.sent)
	}
	p.readers.Wait()
}

// errorInBody detects a rejected publish in a response with status 200, which Centrifugo sends.
func errorInBody(body []byte) error {
	if bytes.Contains(body, []byte(`"error"`)) {
		return fmt.Errorf("the server rejected a publish: %.300s", body)
	}
	return nil
}
