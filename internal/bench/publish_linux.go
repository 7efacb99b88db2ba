package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// RunPublish measures each server's CPU time per published status, without subscribers, and
// reports it as Measurement.PerDelivery.
func RunPublish(ctx context.Context, opts Options) (report Report, err error) {
	opts.Servers = withRedis(opts.Servers, opts.Redis)
	e, err := newEnv(func() error {
		return opts.validate(Statuswire, Before, Centrifugo, CentrifugoRedis, HTTP, NDJSON, externalNATS)
	}, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	targets, err := e.startTargets(ctx, opts)
	if err != nil {
		return report, err
	}
	err = runRounds(targets, warmUpRound, opts.Rounds, func(t *target, round int) error {
		_, err := t.measureRound(ctx, opts, round)
		return err
	})
	return newReport(opts, targets), err
}

// httpTarget is a Statuswire server and the service's credentials for its HTTP API.
type httpTarget struct {
	*statuswireServer
	address, credentials string
}

// startHTTPPublisher starts the named server with a publisher for via, which is HTTP, NDJSON or httpBatches.
func (e *env) startHTTPPublisher(ctx context.Context, name, via string, opts Options) (server, error) {
	pool := e.newRequestPool()
	s, err := e.startStatuswire(ctx, name, opts)
	if err != nil {
		return nil, err
	}
	token, err := keys.ReadToken(keys.Dir(s.dir), "service")
	if err != nil {
		return nil, err
	}
	api := httpTarget{s, strings.TrimPrefix(s.endpoints.HTTP, "http://"), bearer(token)}
	pool.host = api.address
	if via == HTTP {
		return &httpPublisher{api, pool}, nil
	}
	if via == httpBatches {
		return &httpBatchPublisher{httpPublisher: &httpPublisher{api, pool}}, nil
	}
	streams := map[int]*ndjsonStream{}
	e.onStop(func() {
		for _, stream := range streams {
			_ = stream.conn.Close()
		}
	})
	return &ndjsonPublisher{api, streams}, nil
}

func statusesPath(subject int) string {
	return "/v1/conversations/" + conversationOf(subject) + "/statuses"
}

// httpPublisher sends one request per status.
type httpPublisher struct {
	httpTarget
	pool *requestPool
}

func (s *httpPublisher) publish(number int, payload []byte) error {
	return s.pool.post(statusesPath(number%s.subjects), s.credentials, payload)
}

func (s *httpPublisher) flush(ctx context.Context) error { return s.pool.flush(ctx) }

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

func (s *ndjsonPublisher) publish(number int, payload []byte) error {
	subject := number % s.subjects
	head := ""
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
