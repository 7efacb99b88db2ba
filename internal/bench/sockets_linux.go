package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

// Servers may limit the connections per address and per user, so the sockets use several of each.
const (
	maxPerAddress = 100
	maxPerUser    = 10
)

func (r Row) users() int { return (r.Sockets + maxPerUser - 1) / maxPerUser }

// socketSet holds the client sockets of one server, and reads them in one epoll loop on a
// dedicated thread. The sockets bypass Go's poller, because the server's writes would have to
// wake it too, and that would count as the server's CPU time.
type socketSet struct {
	subjects int
	start    time.Time // timestamps in statuses are relative to this
	epoll    int

	received atomic.Int64
	failure  loadtest.FirstError
	done     chan struct{} // closed when readLoop has returned
	stopping atomic.Bool

	mu        sync.Mutex // guards the fields below, and all parsing
	byFD      map[int32]*socket
	inflater  inflater
	latencies []time.Duration
	bytes     int64
	allowGaps bool                                    // the server may reject messages
	observe   func(number int, latency time.Duration) // if set, called for each message
}

// socket is one client connection of a socketSet.
type socket struct {
	set        *socketSet
	fd         int
	parse      parser
	next       int // number of the next expected message
	subscribed bool
}

// open opens and logs in the sockets, one at a time.
func (spec socketSpec) open(ctx context.Context, start time.Time) (*socketSet, error) {
	address, err := netip.ParseAddrPort(spec.Address)
	if err != nil {
		return nil, err
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	set := &socketSet{subjects: spec.Row.Subjects, start: start, epoll: epoll, byFD: map[int32]*socket{}, inflater: inflater{}, done: make(chan struct{})}
	go set.readLoop() // starts now, because open sockets must reply to pings while others are opened
	for i := range spec.Row.Sockets {
		if err := cmp.Or(set.openSocket(spec, address, i), ctx.Err()); err != nil {
			set.close()
			return nil, fmt.Errorf("socket %d: %w", i, err)
		}
	}
	return set, nil
}

// openSocket logs socket i in with blocking calls, and then passes it to readLoop.
func (set *socketSet) openSocket(spec socketSpec, address netip.AddrPort, i int) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	s := &socket{set: set, fd: fd, next: i % set.subjects}
	var h handshake
	h, s.parse = spec.protocol(s, i)
	set.mu.Lock()
	set.byFD[int32(fd)] = s // from here on, close closes it
	set.mu.Unlock()
	timeout := unix.NsecToTimeval(int64(10 * time.Second))
	err = cmp.Or(
		unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 1, byte(1 + i/maxPerAddress)}}),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		unix.Connect(fd, &unix.SockaddrInet4{Port: int(address.Port()), Addr: address.Addr().As4()}))
	if err == nil && h.hello != nil {
		err = s.login(spec.Address, h)
	}
	if err = cmp.Or(err, unix.SetNonblock(fd, true)); err != nil {
		return err
	}
	return unix.EpollCtl(set.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

// login performs the handshake and returns once the server has confirmed the subscription.
func (s *socket) login(host string, h handshake) error {
	if err := s.write([]byte(upgradeRequest(host, h.path, h.headers))); err != nil {
		return err
	}
	buf := make([]byte, 4096)
	endOfHeaders := []byte("\r\n\r\n")
	var response []byte
	for !bytes.Contains(response, endOfHeaders) {
		chunk, err := s.read(buf)
		if err != nil {
			return fmt.Errorf("no response to the upgrade: %w", err)
		}
		response = append(response, chunk...)
	}
	if !bytes.HasPrefix(response, []byte("HTTP/1.1 101 ")) {
		return fmt.Errorf("the upgrade was rejected: %q", response)
	}
	_, chunk, _ := bytes.Cut(response, endOfHeaders)
	for err := s.write(h.hello); ; chunk, err = s.read(buf) {
		if err != nil {
			return fmt.Errorf("no reply to the login: %w", err)
		}
		s.set.mu.Lock()
		err = s.parse(chunk)
		s.set.mu.Unlock()
		if err != nil || s.subscribed {
			return err
		}
	}
}

func (set *socketSet) readLoop() {
	defer close(set.done)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread() // if the thread exited, Pdeathsig would kill the servers that it started
	events := make([]unix.EpollEvent, 256)
	buf := make([]byte, 256<<10)
	for !set.stopping.Load() {
		n, err := unix.EpollWait(set.epoll, events, 100)
		if err != nil && !errors.Is(err, unix.EINTR) {
			set.failure.Record(err)
			return
		}
		set.mu.Lock()
		for _, event := range events[:max(0, n)] {
			s := set.byFD[event.Fd]
			chunk, err := s.read(buf)
			if err == nil {
				set.bytes += int64(len(chunk))
				err = s.parse(chunk)
			} else if errors.Is(err, unix.EAGAIN) {
				continue
			}
			if err != nil {
				set.failure.Record(fmt.Errorf("one of %d sockets: %w", len(set.byFD), err))
				_ = unix.EpollCtl(set.epoll, unix.EPOLL_CTL_DEL, s.fd, nil)
			}
		}
		set.mu.Unlock()
	}
}

// read calls read(2) once and returns the filled part of buf, which is empty after a signal.
func (s *socket) read(buf []byte) ([]byte, error) {
	n, err := unix.Read(s.fd, buf)
	switch {
	case errors.Is(err, unix.EINTR):
		return nil, nil
	case err != nil:
		return nil, err
	case n == 0:
		return nil, errors.New("the server closed the socket without a reason")
	}
	return buf[:n], nil
}

func (s *socket) message(_, body []byte) error {
	sent, number, err := parseStatus(body)
	if err != nil {
		return err
	}
	unexpectedGap := number > s.next && !s.set.allowGaps
	if number < s.next || unexpectedGap {
		return fmt.Errorf("received message %d, expected %d", number, s.next)
	}
	s.next = number + s.set.subjects
	latency := time.Since(s.set.start) - sent
	s.set.latencies = append(s.set.latencies, latency)
	if s.set.observe != nil {
		s.set.observe(number, latency)
	}
	s.set.received.Add(1)
	return nil
}

func (s *socket) pong() { s.subscribed = true }

func (s *socket) send(op byte, payload []byte) error { return s.write(appendMasked(nil, op, payload)) }

func (s *socket) write(b []byte) error {
	n, err := unix.Write(s.fd, b)
	return cmp.Or(err, require(n == len(b), "short write: %d of %d bytes", n, len(b)))
}

// takeResults returns the latencies and the bytes received since the last call.
func (set *socketSet) takeResults() (latencies []time.Duration, size int64, err error) {
	set.mu.Lock()
	defer set.mu.Unlock()
	latencies = set.latencies
	size = set.bytes
	set.latencies = make([]time.Duration, 0, cap(latencies))
	set.bytes = 0
	return latencies, size, set.failure.Err()
}

// waitFor waits until the sockets have received the given number of messages in total.
func (set *socketSet) waitFor(ctx context.Context, messages int64) error {
	for set.received.Load() < messages {
		if err := set.failure.Err(); err != nil {
			return err
		}
		if err := sleep(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("received %d of %d messages: %w", set.received.Load(), messages, err)
		}
	}
	return nil
}

func (set *socketSet) close() {
	set.stopping.Store(true)
	<-set.done
	for _, s := range set.byFD {
		_ = unix.Close(s.fd)
	}
	_ = unix.Close(set.epoll)
}
