package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
)

// tabs are the browsers of a storm on one server.
type clientGroup struct {
	list      []*reconnectClient
	protocol  recoveryProtocol
	connected sync.WaitGroup // connections that have not ended
	closing   atomic.Bool    // the connections may end

	mu  sync.Mutex // guards what follows
	err error      // the first that went wrong
}

// dialect is how the clients of a server log in and go on.
type recoveryProtocol interface {
	// open returns what t sends once its socket is upgraded, and what takes what
	// comes then.
	open(t *reconnectClient) (hello []byte, feed func([]byte) error)
}

// tab is one browser: it outlives its connections.
type reconnectClient struct {
	group   *clientGroup
	index   int
	subject int
	name    string // unique, as an unmodified client can have it

	mu   sync.Mutex // guards conn
	conn net.Conn

	// Where the server said that the newest status stands, and in what that counts
	// (Centrifugo's epoch); of the goroutine that reads the connection.
	position uint64
	epoch    string

	next       atomic.Int64 // number of the status that comes next; -1: any
	duplicates atomic.Int64

	// Of one storm.
	backlogEnd int64 // what has a lower number was sent before
	dialedAt   time.Time
	caughtUp   atomic.Int64 // nanoseconds after dialed; 0: not yet
	lost       atomic.Bool  // what it has missed cannot be had any more
}

func newClientGroup(n, subjects int, d recoveryProtocol) *clientGroup {
	all := &clientGroup{protocol: d}
	for i := range n {
		all.list = append(all.list, &reconnectClient{group: all, index: i, subject: i % subjects, name: rand.Text()})
	}
	return all
}

// connect opens the connections of all, at once. sent is how many statuses each
// subject has had.
func (all *clientGroup) connect(ctx context.Context, url string, sent int) {
	all.closing.Store(false)
	for _, t := range all.list {
		t.backlogEnd = int64(sent)
		t.caughtUp.Store(0)
		t.lost.Store(false)
		all.connected.Go(func() { // ends with its connection
			if err := t.runConn(ctx, url); !all.closing.Load() {
				all.fail(fmt.Errorf("client %d: %w", t.index, err))
			}
		})
	}
}

// cut resets every connection and returns when all have ended.
func (all *clientGroup) disconnect() {
	all.closing.Store(true)
	for _, t := range all.list {
		t.reset()
	}
	all.connected.Wait()
}

func (t *reconnectClient) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if tcp, ok := t.conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
		_ = tcp.Close()
	}
}

func (all *clientGroup) fail(err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.err == nil {
		all.err = err
	}
}

func (all *clientGroup) failed() error {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.err
}

// wait returns when ok holds for every tab.
func (all *clientGroup) wait(ctx context.Context, what string, ok func(*reconnectClient) bool) error {
	for {
		if err := all.failed(); err != nil {
			return err
		}
		done := 0
		for _, t := range all.list {
			if ok(t) {
				done++
			}
		}
		if done == len(all.list) {
			return nil
		}
		select {
		case <-time.After(2 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%d of %d clients %s: %w", done, len(all.list), what, ctx.Err())
		}
	}
}

// live is one connection, from dialing to its end.
func (t *reconnectClient) runConn(ctx context.Context, url string) error {
	t.dialedAt = time.Now()
	conn, early, _, err := ws.Dialer{Timeout: reconnectTimeout}.Dial(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close()
	t.mu.Lock()
	t.conn = conn
	t.mu.Unlock()
	hello, feed := t.group.protocol.open(t)
	if err := t.send(hello); err != nil {
		return err
	}
	in := io.Reader(conn)
	if early != nil {
		in = early
	}
	buf := make([]byte, 16<<10)
	for !t.group.closing.Load() {
		n, err := in.Read(buf)
		if err == nil {
			err = feed(buf[:n])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// send writes one frame.
func (t *reconnectClient) send(text []byte) error { return t.sendFrame(ws.OpText, text) }

func (t *reconnectClient) sendFrame(op ws.OpCode, body []byte) error {
	t.mu.Lock()
	conn := t.conn
	t.mu.Unlock()
	_, err := conn.Write(appendMasked(nil, byte(op), body))
	return err
}

// status takes one. It may come twice across a reconnect; none may be missing.
func (t *reconnectClient) countStatus(body []byte) error {
	_, number, err := parseStatus(body)
	if err != nil {
		return err
	}
	switch next := t.next.Load(); {
	case next >= 0 && int64(number) < next:
		t.duplicates.Add(1)
		return nil
	case next >= 0 && int64(number) > next:
		return fmt.Errorf("received status %d, expected %d", number, next)
	}
	t.next.Store(int64(number) + 1)
	t.checkCaughtUp(int64(number) + 1)
	return nil
}

// reached notes when the tab has all that it had missed.
func (t *reconnectClient) checkCaughtUp(next int64) {
	if next >= t.backlogEnd && t.caughtUp.Load() == 0 && !t.lost.Load() {
		t.caughtUp.Store(int64(max(1, time.Since(t.dialedAt))))
	}
}

// goOn gives up what was missed: the next status may be any.
func (t *reconnectClient) skipMissed() {
	t.lost.Store(true)
	t.next.Store(-1)
}
