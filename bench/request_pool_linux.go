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

	"github.com/statuswire/statuswire/internal/ops/loadtest"
)

// requestPool sends HTTP requests on kept-alive connections. The publisher writes each
// request itself, on the first idle connection, and does not wait for the response.
type requestPool struct {
	host    string
	conns   int
	idle    chan *pooledConn // connections without a pending request
	readers sync.WaitGroup
	failure loadtest.FirstError
}

// poolSize is the number of connections, and so of pending requests.
const poolSize = 16

type pooledConn struct {
	conn    net.Conn
	request []byte
	sent    chan struct{} // signalled after each request
}

// newRequestPool returns a pool that is closed when e is stopped. Create it before its server,
// so that the server is stopped first, which fails any pending requests.
func (e *env) newRequestPool() *requestPool {
	pool := &requestPool{idle: make(chan *pooledConn, poolSize)}
	e.onStop(pool.closeConns)
	return pool
}

func (p *requestPool) dial(address string) error {
	p.host = address
	for range poolSize {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		c := &pooledConn{conn: conn, sent: make(chan struct{}, 1)}
		p.conns++
		p.readers.Go(func() { p.read(c) }) // returns after closeConns
		p.idle <- c
	}
	return nil
}

// post sends a JSON body. credentials is a header line without its CRLF.
func (p *requestPool) post(path, credentials string, body []byte) error {
	c := <-p.idle
	c.request = fmt.Appendf(c.request[:0], "POST %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, p.host, credentials, len(body), body)
	_, err := c.conn.Write(c.request)
	c.sent <- struct{}{}
	return err
}

// read reads the responses on one connection.
func (p *requestPool) read(c *pooledConn) {
	in := bufio.NewReader(c.conn)
	for range c.sent {
		_, err := readPublishResponse(in)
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
	for len(all) < p.conns {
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
	for ; p.conns > 0; p.conns-- {
		c := <-p.idle
		_ = c.conn.Close()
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

// redial replaces the connections, which the server may have closed while they were idle.
func (p *requestPool) redial() error {
	p.closeConns()
	return p.dial(p.host)
}
