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

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

// clientGroup is the clients of one server in the reconnect benchmark.
type clientGroup struct {
	list       []*reconnectClient
	protocol   recoveryProtocol
	connected  sync.WaitGroup // counts the open connections
	closing    atomic.Bool    // while true, a closed connection is not an error
	duplicates atomic.Int64
	failure    loadtest.FirstError
}

// recoveryProtocol is how a server's clients log in and recover missed statuses.
type recoveryProtocol interface {
	// open returns the first message of a new connection of c, and the parser for the replies.
	open(c *reconnectClient) (hello []byte, parse parser)
}

// reconnectClient is a client that keeps its state across connections.
type reconnectClient struct {
	group   *clientGroup
	subject int
	name    string // unique connection name, which an unmodified NATS client can also set

	mu   sync.Mutex // guards conn
	conn net.Conn

	// The stream sequence or Centrifugo offset of the newest status, and its epoch.
	// Only the goroutine that reads the connection uses them.
	position uint64
	epoch    string

	next atomic.Int64 // number of the next expected status; -1 accepts any

	// The fields below are reset for each connection.
	backlogEnd int64 // statuses with a lower number were published before the connection
	dialedAt   time.Time
	caughtUp   atomic.Int64 // nanoseconds from dialedAt until the backlog was received; 0 until then
	lost       atomic.Bool  // the server cannot recover the missed statuses
}

func newClientGroup(n, subjects int, protocol recoveryProtocol) *clientGroup {
	g := &clientGroup{protocol: protocol}
	for i := range n {
		g.list = append(g.list, &reconnectClient{group: g, subject: i % subjects, name: rand.Text()})
	}
	return g
}

// connect starts all connections at once. sent is the number of statuses published to each
// subject so far.
func (g *clientGroup) connect(ctx context.Context, url string, sent int) {
	g.closing.Store(false)
	for i := range g.list {
		g.start(ctx, i, url, sent)
	}
}

// loginsAtOnce is below the defaults of limits.handshakes and callout.queue.
const loginsAtOnce = 1000

// connectAcross connects the clients for the first time, and waits until they are subscribed. They
// take the URLs in turn. They log in in groups, because they do not retry after a refusal.
func (g *clientGroup) connectAcross(ctx context.Context, urls []string) error {
	for first := 0; first < len(g.list); first += loginsAtOnce {
		end := min(first+loginsAtOnce, len(g.list))
		for i := first; i < end; i++ {
			g.start(ctx, i, urls[i%len(urls)], 0)
		}
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err := g.waitFor(limited, g.list[first:end], "are subscribed", (*reconnectClient).hasReconnected)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *clientGroup) start(ctx context.Context, i int, url string, sent int) {
	c := g.list[i]
	c.backlogEnd = int64(sent)
	c.caughtUp.Store(0)
	c.lost.Store(false)
	g.connected.Go(func() {
		err := c.runConn(ctx, url)
		if !g.closing.Load() {
			g.failure.Record(fmt.Errorf("client %d: %w", i, err))
		}
	})
}

// disconnect resets every TCP connection and waits until their goroutines have returned.
func (g *clientGroup) disconnect() {
	g.closing.Store(true)
	for _, c := range g.list {
		if tcp, ok := c.currentConn().(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
			_ = tcp.Close()
		}
	}
	g.connected.Wait()
}

// wait waits until ok is true for every client. condition describes ok in an error.
func (g *clientGroup) wait(ctx context.Context, condition string, ok func(*reconnectClient) bool) error {
	return g.waitFor(ctx, g.list, condition, ok)
}

// waitFor is wait for some of the clients.
func (g *clientGroup) waitFor(ctx context.Context, clients []*reconnectClient, condition string, ok func(*reconnectClient) bool) error {
	for {
		done := 0
		for _, c := range clients {
			if ok(c) {
				done++
			}
		}
		if err := g.failure.Err(); err != nil || done == len(clients) {
			return err
		}
		if err := sleep(ctx, 2*time.Millisecond); err != nil {
			return fmt.Errorf("%d of %d clients %s: %w", done, len(clients), condition, err)
		}
	}
}

// catchUpTimes returns the recovery time of each client that has caught up.
func (g *clientGroup) catchUpTimes() (times []time.Duration) {
	for _, c := range g.list {
		if d := c.caughtUp.Load(); d > 0 {
			times = append(times, time.Duration(d))
		}
	}
	return times
}

// runConn dials, logs in and reads until the connection is closed.
func (c *reconnectClient) runConn(ctx context.Context, url string) error {
	c.dialedAt = time.Now()
	conn, buffered, _, err := ws.Dialer{Timeout: reconnectTimeout}.Dial(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close()
	c.mu.Lock()
	c.conn = conn
	c.mu.Unlock()
	hello, parse := c.group.protocol.open(c)
	err = c.send(opText, hello)
	in := io.Reader(conn)
	if buffered != nil {
		in = buffered
	}
	buf := make([]byte, 16<<10)
	for err == nil && !c.group.closing.Load() {
		var n int
		if n, err = in.Read(buf); err == nil {
			err = parse(buf[:n])
		}
	}
	return err
}

func (c *reconnectClient) currentConn() net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conn
}

func (c *reconnectClient) send(op byte, payload []byte) error {
	_, err := c.currentConn().Write(appendMasked(nil, op, payload))
	return err
}

// countStatus records a status. A duplicate is allowed across a reconnect, but a gap is an error.
func (c *reconnectClient) countStatus(body []byte) error {
	_, number, err := parseStatus(body)
	if err != nil {
		return err
	}
	switch next := c.next.Load(); {
	case next >= 0 && int64(number) < next:
		c.group.duplicates.Add(1)
		return nil
	case next >= 0 && int64(number) > next:
		return fmt.Errorf("received status %d, expected %d", number, next)
	}
	c.next.Store(int64(number) + 1)
	c.checkCaughtUp()
	return nil
}

// checkCaughtUp records the time at which the client first has all the statuses it missed.
func (c *reconnectClient) checkCaughtUp() {
	if c.next.Load() >= c.backlogEnd && !c.hasReconnected() {
		c.caughtUp.Store(int64(max(1, time.Since(c.dialedAt))))
	}
}

// skipMissed gives up the missed statuses, so that the next status may have any number.
func (c *reconnectClient) skipMissed() {
	c.lost.Store(true)
	c.next.Store(-1)
}

func (c *reconnectClient) hasReconnected() bool { return c.caughtUp.Load() > 0 || c.lost.Load() }
