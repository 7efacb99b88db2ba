package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

// server is one that is measured.
type server interface {
	process() *process
	// open opens the sockets of the row.
	open(ctx context.Context, row Row, begun time.Time) (*socketSet, error)
	// publish sends the status with the number to its subject and does not wait.
	publish(number int, payload []byte) error
	// flush returns when the server has taken all that was published.
	flush(ctx context.Context) error
	close()
}

// batcher is a server whose publisher collects statuses.
type batcher interface {
	// pausing is called before the publisher waits for the next status to be due.
	beforeWait(ctx context.Context) error
}

// Serve is what Options.Self does when it is called with "serve" and these
// arguments. It returns when its standard input ends, or with an error.
func Serve(args []string) error {
	if len(args) == 2 && args[0] == Floor {
		var subjects int
		if _, err := fmt.Sscan(args[1], &subjects); err != nil {
			return fmt.Errorf("subjects: %w", err)
		}
		return serveBaseline(subjects, os.Stdin, os.Stdout)
	}
	if len(args) == 1 && args[0] == RawNATS {
		return serveNATS(os.Stdin, os.Stdout)
	}
	if len(args) == 1 && args[0] == "crowd" {
		return serveSockets(os.Stdin, os.Stdout)
	}
	if len(args) == 1 && args[0] == "strangers" {
		return serveHostile(context.Background(), os.Stdin, os.Stdout)
	}
	return fmt.Errorf("unknown mode %q", args)
}

func startServer(ctx context.Context, name string, opts Options, dir string) (server, error) {
	switch name {
	case Floor:
		return startBaseline(opts)
	case RawNATS:
		return startNATS(opts)
	case Centrifugo, CentrifugoRedis:
		opts.variant = name
		s, err := startCentrifugo(opts, dir)
		// With few subjects, concurrent requests would change the order of a subject's statuses.
		if err == nil && (opts.Row.Rate >= batchRate || opts.Row.Subjects < poolSize && opts.Row.Sockets > opts.Row.Subjects) {
			return &batchedCentrifugo{centrifugoTarget: s}, nil
		}
		return s, err
	case HTTP:
		return startHTTPPublisher(ctx, opts, dir)
	case NDJSON:
		return startNDJSONPublisher(ctx, opts, dir)
	case Compressed, Phoenix:
		opts.variant = name
	}
	binary := opts.Statuswire
	if name == Before {
		binary = opts.Before
	}
	return startStatuswire(ctx, opts, binary, dir)
}

type baselineServer struct {
	child    *process
	addr     string
	subjects int
	control  net.Conn
	frame    []byte
}

func startBaseline(opts Options) (*baselineServer, error) {
	p, err := start(opts.Log, opts.Self, "serve", Floor, fmt.Sprint(opts.Row.Subjects))
	if err != nil {
		return nil, err
	}
	s := &baselineServer{child: p, subjects: opts.Row.Subjects}
	addr, err := p.line()
	if err == nil {
		s.addr = addr
		addr, err = p.line()
	}
	if err == nil {
		s.control, err = net.Dial("tcp", addr)
	}
	if err != nil {
		p.stop()
		return nil, err
	}
	return s, nil
}

func (s *baselineServer) process() *process { return s.child }

func (s *baselineServer) open(ctx context.Context, row Row, begun time.Time) (*socketSet, error) {
	c, err := openSockets(ctx, s.addr, row, begun, protocol{feed: natsFeed})
	if err != nil {
		return nil, err
	}
	for n := 0; n < row.Sockets; { // until all are accepted
		if n, err = s.count(ctx); err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

func (s *baselineServer) count(ctx context.Context) (int, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		_ = s.control.SetDeadline(deadline) // the floor may be far behind
	}
	if _, err := s.control.Write(make([]byte, commandHeaderBytes)); err != nil {
		return 0, err
	}
	var n uint32
	err := binary.Read(s.control, binary.LittleEndian, &n)
	_ = s.control.SetDeadline(time.Time{})
	if err != nil {
		err = fmt.Errorf("%w: the baseline server did not reply: %w", errTooSlow, err)
	}
	return int(n), err
}

func (s *baselineServer) publish(number int, payload []byte) error {
	subject := number % s.subjects
	sequence, last := sequenceHeaders(number, s.subjects)
	s.frame = appendFrame(append(s.frame[:0], make([]byte, commandHeaderBytes)...), subjectOf(subject), "1", sequence, last, payload)
	binary.LittleEndian.PutUint32(s.frame, uint32(subject))
	binary.LittleEndian.PutUint32(s.frame[4:], uint32(len(s.frame)-commandHeaderBytes))
	_, err := s.control.Write(s.frame)
	return err
}

func (s *baselineServer) flush(ctx context.Context) error {
	_, err := s.count(ctx)
	return err
}

func (s *baselineServer) close() {
	_ = s.control.Close()
	s.child.stop()
}

type natsServer struct {
	child    *process
	ws       string
	subjects int
	nc       *nats.Conn
}

func startNATS(opts Options) (*natsServer, error) {
	p, err := start(opts.Log, opts.Self, "serve", RawNATS)
	if err != nil {
		return nil, err
	}
	s := &natsServer{child: p, subjects: opts.Row.Subjects}
	url, err := p.line()
	if err == nil {
		s.ws, err = p.line()
	}
	if err == nil {
		s.nc, err = nats.Connect(url)
	}
	if err != nil {
		p.stop()
		return nil, err
	}
	return s, nil
}

func (s *natsServer) process() *process { return s.child }

func (s *natsServer) open(ctx context.Context, row Row, begun time.Time) (*socketSet, error) {
	return openSockets(ctx, s.ws, row, begun, natsProtocol(nil, row))
}

// publish adds the headers that a stored status has, so that the bytes are the same.
func (s *natsServer) publish(number int, payload []byte) error {
	m := nats.NewMsg(subjectOf(number % s.subjects))
	sequence, last := sequenceHeaders(number, s.subjects)
	m.Header["Nats-Last-Sequence"] = []string{last}
	m.Header["Nats-Sequence"] = []string{sequence}
	m.Data = payload
	return s.nc.PublishMsg(m)
}

func (s *natsServer) flush(ctx context.Context) error { return s.nc.FlushWithContext(ctx) }

func (s *natsServer) close() {
	s.nc.Close()
	s.child.stop()
}

// waitForEnd returns when the parent has closed the standard input, or is gone.
func waitForEnd(stdin io.Reader) { _, _ = io.Copy(io.Discard, stdin) }
