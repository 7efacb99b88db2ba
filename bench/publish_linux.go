package bench

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// RunPublish measures each server's CPU time per published status, without subscribers, and
// reports it as Measurement.PerDelivery. All its processes have ended when it returns.
func RunPublish(ctx context.Context, opts Options) (Report, error) {
	if err := opts.validate(Statuswire, Before, Centrifugo, HTTP, NDJSON); err != nil {
		return Report{}, err
	}
	opts.Log = cmp.Or(opts.Log, io.Discard)
	return withServers(ctx, opts, func(bouts []*target, report *Report) error {
		return inTurns(bouts, opts.Rounds, func(i, round int) error {
			duration := opts.Duration
			if round < 0 {
				duration = opts.WarmUp
			}
			m, err := bouts[i].measurePublish(ctx, duration, opts.Row.Rate)
			if round >= 0 {
				report.Servers[i].Rounds = append(report.Servers[i].Rounds, m)
			}
			return err
		})
	})
}

func (b *target) measurePublish(ctx context.Context, duration time.Duration, rate int) (Measurement, error) {
	messages := max(1, int(float64(rate)*duration.Seconds()))
	ctx, cancel := context.WithTimeout(ctx, 2*duration+deliveryTimeout)
	defer cancel()
	watch, err := newWatch(b.server.process())
	if err != nil {
		return Measurement{}, err
	}
	if err := b.publish(ctx, messages, rate); err != nil {
		return Measurement{}, err
	}
	took, err := watch.stop()
	return took.measurement(messages, messages), err
}

// httpTarget is a Statuswire server and the service's credentials for its HTTP API.
type httpTarget struct {
	*statuswireServer
	address, credentials string
}

func startHTTPTarget(ctx context.Context, opts Options, dir string) (httpTarget, error) {
	s, err := startStatuswire(ctx, opts, opts.Statuswire, dir)
	if err != nil {
		return httpTarget{}, err
	}
	token, err := keys.ReadToken(filepath.Join(dir, "keys"), "service")
	if err != nil {
		s.close()
		return httpTarget{}, err
	}
	return httpTarget{s, strings.TrimPrefix(s.endpoints.HTTP, "http://"), "Authorization: Bearer " + token}, nil
}

func statusesPath(subject int) string {
	return "/v1/conversations/" + conversationOf(subject) + "/statuses"
}

// httpPublisher sends one request per status.
type httpPublisher struct {
	httpTarget
	pool *requestPool
}

func startHTTPPublisher(ctx context.Context, opts Options, dir string) (*httpPublisher, error) {
	target, err := startHTTPTarget(ctx, opts, dir)
	if err != nil {
		return nil, err
	}
	s := &httpPublisher{target, newRequestPool()}
	if err := s.pool.dial(s.address); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *httpPublisher) publish(number int, payload []byte) error {
	return s.pool.post(statusesPath(number%s.subjects), s.credentials, payload)
}

func (s *httpPublisher) flush(ctx context.Context) error { return s.pool.flush(ctx) }

func (s *httpPublisher) close() {
	s.statuswireServer.close() // fails the pending requests
	s.pool.closeConns()
}

// ndjsonPublisher keeps one request open per conversation until flush, and writes each
// status as a chunk of its own.
type ndjsonPublisher struct {
	httpTarget
	streams map[int]*ndjsonStream // by subject
}

type ndjsonStream struct {
	conn  net.Conn
	lines int
}

func startNDJSONPublisher(ctx context.Context, opts Options, dir string) (*ndjsonPublisher, error) {
	target, err := startHTTPTarget(ctx, opts, dir)
	return &ndjsonPublisher{target, map[int]*ndjsonStream{}}, err
}

func (s *ndjsonPublisher) publish(number int, payload []byte) error {
	subject, head := number%s.subjects, ""
	stream := s.streams[subject]
	if stream == nil {
		conn, err := net.Dial("tcp", s.address)
		if err != nil {
			return err
		}
		stream = &ndjsonStream{conn: conn}
		s.streams[subject] = stream
		head = fmt.Sprintf("POST %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n",
			statusesPath(subject), s.address, s.credentials)
	}
	stream.lines++
	_, err := fmt.Fprintf(stream.conn, "%s%x\r\n%s\n\r\n", head, len(payload)+1, payload)
	return err
}

func (s *ndjsonPublisher) flush(ctx context.Context) (err error) {
	for _, stream := range s.streams {
		err = errors.Join(err, stream.finish(ctx))
	}
	clear(s.streams)
	return err
}

// finish ends the request and checks that every line was stored.
func (s *ndjsonStream) finish(ctx context.Context) error {
	defer s.conn.Close()
	defer context.AfterFunc(ctx, func() { _ = s.conn.Close() })()
	if _, err := io.WriteString(s.conn, "0\r\n\r\n"); err != nil {
		return err
	}
	text, err := readPublishResponse(bufio.NewReader(s.conn))
	if err != nil {
		return err
	}
	var reply struct{ Stored int }
	if err := json.Unmarshal(text, &reply); err != nil || reply.Stored != s.lines {
		return fmt.Errorf("sent %d lines, but the reply is %s", s.lines, text)
	}
	return nil
}

func (s *ndjsonPublisher) close() {
	for _, stream := range s.streams {
		_ = stream.conn.Close()
	}
	s.statuswireServer.close()
}
