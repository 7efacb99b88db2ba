package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
)

// requestPool sends HTTP requests on kept-alive connections. The publisher writes each
// request itself, on the first idle connection, and does not wait for the response.
type requestPool struct {
	host    string
	conns   int
	idle    chan *pooledConn // idle connections
	readers sync.WaitGroup

	mu  sync.Mutex // guards err
	err error      // the first failure
}

// poolSize is the number of connections, and so of pending requests.
const poolSize = 16

type pooledConn struct {
	conn    net.Conn
	request []byte
	sent    chan struct{} // one for each request
}

func newRequestPool() *requestPool { return &requestPool{idle: make(chan *pooledConn, poolSize)} }

// dial opens the connections.
func (s *requestPool) dial(address string) error {
	s.host = address
	for range poolSize {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		c := &pooledConn{conn: conn, sent: make(chan struct{}, 1)}
		s.conns++
		s.readers.Go(func() { s.read(c) }) // ends with hangUp
		s.idle <- c
	}
	return nil
}

// post sends a JSON body. credentials is a header line without its CRLF.
func (s *requestPool) post(path, credentials string, body []byte) error {
	c := <-s.idle
	c.request = fmt.Appendf(c.request[:0], "POST %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, s.host, credentials, len(body), body)
	_, err := c.conn.Write(c.request)
	c.sent <- struct{}{}
	return err
}

// read takes the answers of one connection.
func (s *requestPool) read(c *pooledConn) {
	in := bufio.NewReader(c.conn)
	for range c.sent {
		if _, err := readPublishResponse(in); err != nil {
			s.mu.Lock()
			if s.err == nil {
				s.err = err
			}
			s.mu.Unlock()
		}
		s.idle <- c
	}
}

// readPublished returns the body of the next response, and an error if it is a refusal.
func readPublishResponse(in *bufio.Reader) ([]byte, error) {
	reply, err := http.ReadResponse(in, nil)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(reply.Body)
	if err != nil {
		return nil, err
	}
	return text, publishRefused(reply, text)
}

// flush waits for the answers.
func (s *requestPool) flush(ctx context.Context) error {
	var all []*pooledConn
	defer func() {
		for _, c := range all {
			s.idle <- c
		}
	}()
	for len(all) < s.conns {
		select {
		case c := <-s.idle:
			all = append(all, c)
		case <-ctx.Done():
			return errors.Join(errTooSlow, fmt.Errorf("the server did not reply to every publish: %w", ctx.Err()))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// hangUp closes the connections: each one's reader gives it back.
func (s *requestPool) closeConns() {
	for range s.conns {
		c := <-s.idle
		_ = c.conn.Close()
		close(c.sent)
	}
	s.readers.Wait()
}

// publishRefused says whether an answer of the HTTP API tells of an error.
func publishRefused(reply *http.Response, text []byte) error {
	if reply.StatusCode != http.StatusOK || bytes.Contains(text, []byte(`"error"`)) {
		return fmt.Errorf("the server rejected a publish: %s: %.300s", reply.Status, text)
	}
	return nil
}

// redial replaces the connections, which the server may have closed while they were idle.
func (s *requestPool) redial() error {
	s.closeConns()
	s.conns = 0
	return s.dial(s.host)
}
