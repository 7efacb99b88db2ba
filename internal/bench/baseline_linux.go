package bench

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The baseline server takes commands over one control connection. A command is a header with the
// subject index and the frame length, followed by the frame. Length 0 requests the number of
// accepted sockets.
const commandHeaderBytes = 8

// serveBaseline runs the baseline server until stdin is closed. It accepts sockets, never reads
// them, and writes each frame to all sockets of its subject, with one write(2) per socket.
func serveBaseline(subjects int, stdin io.Reader, stdout io.Writer) error {
	control, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	b := &baseline{sockets: make([][]int, subjects)}
	fd, addr, err := listenRaw()
	if err != nil {
		return err
	}
	fmt.Fprintln(stdout, addr)
	fmt.Fprintln(stdout, control.Addr())
	go func() {
		waitForEOF(stdin)
		os.Exit(0)
	}()
	go b.accept(fd)
	conn, err := control.Accept()
	if err != nil {
		return err
	}
	return b.runCommands(conn)
}

type baseline struct {
	mu      sync.Mutex // guards the fields below
	sockets [][]int    // file descriptors by subject
	count   int
}

// listenRaw listens without Go's poller, which would be woken by every TCP acknowledgement.
func listenRaw() (fd int, addr string, err error) {
	if fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
		return 0, "", err
	}
	if err = unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, "", err
	}
	if err = unix.Listen(fd, 4096); err != nil {
		return 0, "", err
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		return 0, "", err
	}
	return fd, fmt.Sprintf("127.0.0.1:%d", name.(*unix.SockaddrInet4).Port), nil
}

// accept assigns the sockets to the subjects round-robin, as socketSet does.
func (b *baseline) accept(listener int) {
	for {
		fd, _, err := unix.Accept4(listener, unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
		if err != nil {
			return
		}
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
		b.mu.Lock()
		s := b.count % len(b.sockets)
		b.sockets[s] = append(b.sockets[s], fd)
		b.count++
		b.mu.Unlock()
	}
}

func (b *baseline) runCommands(conn net.Conn) error {
	in := bufio.NewReaderSize(conn, 64<<10)
	frame := make([]byte, 0, 4096)
	for {
		var header [commandHeaderBytes]byte
		if _, err := io.ReadFull(in, header[:]); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		subject := binary.LittleEndian.Uint32(header[:])
		length := binary.LittleEndian.Uint32(header[4:])
		if length == 0 {
			b.mu.Lock()
			n := b.count
			b.mu.Unlock()
			if err := binary.Write(conn, binary.LittleEndian, uint32(n)); err != nil {
				return err
			}
			continue
		}
		frame = append(frame[:0], make([]byte, length)...)
		if _, err := io.ReadFull(in, frame); err != nil {
			return err
		}
		b.mu.Lock()
		sockets := b.sockets[subject]
		b.mu.Unlock()
		for _, fd := range sockets {
			if err := writeRaw(fd, frame); err != nil {
				return err
			}
		}
	}
}

// writeRaw calls write(2) without notifying Go's scheduler. If the socket is full, it waits.
func writeRaw(fd int, b []byte) error {
	for len(b) > 0 {
		n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		switch errno {
		case 0:
			b = b[n:]
		case syscall.EINTR:
		case syscall.EAGAIN:
			if _, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, -1); err != nil && !errors.Is(err, unix.EINTR) {
				return err
			}
		default:
			return os.NewSyscallError("write", errno)
		}
	}
	return nil
}

// baselineServer is the publisher's side of serveBaseline.
type baselineServer struct {
	child    *process
	address  string
	subjects int
	control  net.Conn
	command  []byte // reused buffer
}

func (e *env) startBaseline(opts Options) (server, error) {
	p, address, controlAddress, err := e.startServerProcess(opts.Self, Floor, strconv.Itoa(opts.Row.Subjects))
	if err != nil {
		return nil, err
	}
	control, err := net.Dial("tcp", controlAddress)
	if err != nil {
		return nil, err
	}
	e.onStop(func() { _ = control.Close() })
	return &baselineServer{child: p, address: address, subjects: opts.Row.Subjects, control: control}, nil
}

func (s *baselineServer) process() *process { return s.child }

func (s *baselineServer) socketSpec(row Row) (socketSpec, error) {
	return socketSpec{Server: Floor, Address: s.address, Row: row}, nil
}

// awaitSockets waits until the server has executed all commands and accepted at least n sockets.
func (s *baselineServer) awaitSockets(ctx context.Context, n int) error {
	deadline, _ := ctx.Deadline()
	_ = s.control.SetDeadline(deadline) // the server may have a long backlog
	defer s.control.SetDeadline(time.Time{})
	for ctx.Err() == nil {
		if _, err := s.control.Write(make([]byte, commandHeaderBytes)); err != nil {
			return err
		}
		var accepted uint32
		if err := binary.Read(s.control, binary.LittleEndian, &accepted); err != nil {
			return fmt.Errorf("%w: the baseline server did not reply: %w", errTooSlow, err)
		}
		if int(accepted) >= n {
			return nil
		}
	}
	return ctx.Err()
}

func (s *baselineServer) publish(number int, payload []byte) error {
	subject := number % s.subjects
	sequence, last := sequenceHeaders(number, s.subjects)
	s.command = appendFrame(append(s.command[:0], make([]byte, commandHeaderBytes)...), subjectOf(subject), "1", sequence, last, payload)
	binary.LittleEndian.PutUint32(s.command, uint32(subject))
	binary.LittleEndian.PutUint32(s.command[4:], uint32(len(s.command)-commandHeaderBytes))
	_, err := s.control.Write(s.command)
	return err
}

func (s *baselineServer) flush(ctx context.Context) error { return s.awaitSockets(ctx, 0) }
