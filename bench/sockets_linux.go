package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// crowd is the sockets of one server, read by one epoll loop on a thread of its
// own. They are not in Go's poller: it would be woken as well, by the server's
// write, on the server's time.
type socketSet struct {
	subjects int
	start    time.Time // what statuses' times of sending count from
	epoll    int

	received atomic.Int64
	done     chan struct{} // closed when the loop has ended
	stopping atomic.Bool

	mu        sync.Mutex        // guards what follows
	byFD      map[int32]*socket // by file descriptor
	list      []*socket
	err       error // the first that went wrong
	latencies []time.Duration
	bytes     int64
}

// member is one socket.
type socket struct {
	set        *socketSet
	fd         int
	feed       func([]byte) error // takes what is read
	next       int                // the number of the message that comes next
	subscribed bool
}

// maxPerAddress is how many sockets come from one address, and maxPerUser from
// one user: servers may bound both.
const (
	maxPerAddress = 100
	maxPerUser    = 10
)

func userOf(i int) string { return fmt.Sprintf("user%d", i/maxPerUser) }

// crowdUsers are those of the row's sockets.
func socketUsers(row Row) (users []string) {
	for i := 0; i < row.Sockets; i += maxPerUser {
		users = append(users, userOf(i))
	}
	return users
}

// openCrowd opens the sockets one after the other and logs each in.
func openSockets(ctx context.Context, addr string, row Row, begun time.Time, speech protocol) (*socketSet, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	c := &socketSet{subjects: row.Subjects, start: begun, epoll: epoll, byFD: map[int32]*socket{}, done: make(chan struct{})}
	go c.read() // ends with close; those that are open are pinged while others are opened
	for i := range row.Sockets {
		if err = ctx.Err(); err != nil {
			break
		}
		m := &socket{set: c, next: i % row.Subjects}
		m.feed = speech.feed(m)
		if m.fd, err = dial(to, i); err != nil {
			break
		}
		c.add(m)
		if speech.hello != nil {
			headers := ""
			if speech.headers != nil {
				headers = speech.headers(i)
			}
			if err = m.login(to.String(), speech.path, headers, speech.hello(i)); err != nil {
				err = fmt.Errorf("socket %d: %w", i, err)
				break
			}
		}
		if err = c.watch(m); err != nil {
			break
		}
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *socketSet) add(m *socket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byFD[int32(m.fd)] = m
	c.list = append(c.list, m)
}

// dial opens a socket that blocks, from an address that it shares with few others.
func dial(to netip.AddrPort, i int) (fd int, err error) {
	if fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
		return 0, err
	}
	defer func() {
		if err != nil {
			_ = unix.Close(fd)
		}
	}()
	from := [4]byte{127, 0, 1, byte(1 + i/maxPerAddress)}
	if err = unix.Bind(fd, &unix.SockaddrInet4{Addr: from}); err != nil {
		return 0, err
	}
	limit := unix.NsecToTimeval(int64(10 * time.Second))
	if err = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit); err != nil {
		return 0, err
	}
	if err = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1); err != nil {
		return 0, err
	}
	err = unix.Connect(fd, &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()})
	return fd, err
}

func (c *socketSet) watch(m *socket) error {
	if err := unix.SetNonblock(m.fd, true); err != nil {
		return err
	}
	return unix.EpollCtl(c.epoll, unix.EPOLL_CTL_ADD, m.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(m.fd)})
}

// read is the loop.
func (c *socketSet) read() {
	defer close(c.done)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread() // if the thread ended, Pdeathsig would kill the servers that it started
	events := make([]unix.EpollEvent, 256)
	buf := make([]byte, 256<<10)
	for !c.stopping.Load() {
		n, err := unix.EpollWait(c.epoll, events, 100)
		if err != nil && !errors.Is(err, unix.EINTR) {
			c.fail(err)
			return
		}
		c.mu.Lock()
		for _, e := range events[:max(0, n)] {
			m := c.byFD[e.Fd]
			if err := m.readOnce(buf); err != nil {
				if c.err == nil {
					c.err = fmt.Errorf("one of %d sockets: %w", len(c.list), err)
				}
				_ = unix.EpollCtl(c.epoll, unix.EPOLL_CTL_DEL, m.fd, nil)
			}
		}
		c.mu.Unlock()
	}
}

// take reads once; mu is held.
func (m *socket) readOnce(buf []byte) error {
	n, err := unix.Read(m.fd, buf)
	switch {
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		return nil
	case err != nil:
		return err
	case n == 0:
		return errors.New("the server closed the socket without a reason")
	}
	m.set.bytes += int64(n)
	return m.feed(buf[:n])
}

func (m *socket) message(_, body []byte) error {
	sent, number, err := parseStatus(body)
	if err != nil {
		return err
	}
	if number != m.next {
		return fmt.Errorf("received message %d, expected %d", number, m.next)
	}
	c := m.set
	m.next += c.subjects
	c.latencies = append(c.latencies, time.Since(c.start)-sent)
	c.received.Add(1)
	return nil
}

func (m *socket) framePing(body []byte) error { return m.send(opPong, body) }

func (m *socket) ping() error { return m.send(opBinary, []byte("PONG\r\n")) }

func (m *socket) pong() { m.subscribed = true }

// send writes one frame.
func (m *socket) send(op byte, payload []byte) error {
	return m.write(appendMasked(nil, op, payload))
}

func (m *socket) write(b []byte) error {
	n, err := unix.Write(m.fd, b)
	if err == nil && n < len(b) {
		err = fmt.Errorf("short write: %d of %d bytes", n, len(b))
	}
	return err
}

// measured returns what was measured since the last call.
func (c *socketSet) takeResults() (latencies []time.Duration, bytes int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	latencies, bytes = c.latencies, c.bytes
	c.latencies, c.bytes = make([]time.Duration, 0, cap(latencies)), 0
	return latencies, bytes, c.err
}

func (c *socketSet) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
}

// waitFor returns when the sockets have got so many messages in all.
func (c *socketSet) waitFor(ctx context.Context, messages int64) error {
	for c.received.Load() < messages {
		c.mu.Lock()
		err := c.err
		c.mu.Unlock()
		if err != nil {
			return err
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("received %d of %d messages: %w", c.received.Load(), messages, ctx.Err())
		}
	}
	return nil
}

func (c *socketSet) close() {
	c.stopping.Store(true)
	<-c.done
	c.closeSockets()
}

func (c *socketSet) closeSockets() {
	for _, m := range c.list {
		_ = unix.Close(m.fd)
	}
	_ = unix.Close(c.epoll)
}

// percentiles sorts the latencies.
func percentiles(latencies []time.Duration) (p50, p99 time.Duration) {
	if len(latencies) == 0 {
		return 0, 0
	}
	slices.Sort(latencies)
	return latencies[len(latencies)/2], latencies[len(latencies)*99/100]
}
