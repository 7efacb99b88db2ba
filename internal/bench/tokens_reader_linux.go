package bench

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
)

// appendToken appends the text of the token with the given number. tokens_worker.mjs does the same.
func appendToken(b []byte, number int) []byte {
	b = append(b, " t0000"...)
	putDigits(b[len(b)-4:], int64(number))
	return b
}

// textReaders has one socket per conversation, which checks every token that it receives.
type textReaders struct {
	spec     socketSpec
	clients  *clientGroup
	expected int // tokens written to each conversation so far
	messages atomic.Int64
	latency  *tokenLatency // may be nil
}

// startTextReaders divides the sockets among the nodes of one installation.
func (e *env) startTextReaders(ctx context.Context, row Row, query string, latency *tokenLatency, nodes ...server) (_ *textReaders, err error) {
	r := &textReaders{latency: latency}
	urls := make([]string, len(nodes))
	for i, s := range nodes {
		if r.spec, err = s.socketSpec(row); err != nil {
			return nil, err
		}
		urls[i] = "ws://" + r.spec.Address + query
		if r.spec.Server == Centrifugo {
			urls[i] += centrifugoPath
		}
	}
	r.clients = newClientGroup(row.Sockets, row.Subjects, r)
	e.onStop(r.clients.disconnect)
	return r, r.clients.connectAcross(ctx, urls)
}

// await waits until every socket has received count more tokens.
func (r *textReaders) await(ctx context.Context, count int) error {
	r.expected += count
	return r.clients.wait(ctx, "have all text", func(c *reconnectClient) bool { return c.next.Load() == int64(r.expected) })
}

func (r *textReaders) open(c *reconnectClient) ([]byte, parser) {
	token := r.spec.Tokens[c.subject/maxPerUser]
	reader := textReader{c, r}
	if r.spec.Server == Centrifugo {
		return centrifugoHello(token, c.subject, ""), lineParser(c, reader.centrifugoReply)
	}
	return fmt.Appendf(connectLine(fmt.Sprintf(`"auth_token":%q`, token)), "SUB %s 1\r\nPING\r\n", subjectOf(c.subject)), natsParser(reader, nil)
}

type textReader struct {
	*reconnectClient
	all *textReaders
}

func (r textReader) pong() { r.checkCaughtUp() }

// message searches the body instead of decoding it, to leave the CPU to the server.
func (r textReader) message(_, body []byte) error {
	_, text, _ := bytes.Cut(body, []byte(`"text":"`))
	r.all.messages.Add(1)
	next := int(r.next.Load())
	var ok bool
	for ; !bytes.HasPrefix(text, []byte(`"`)); next++ {
		var token [8]byte
		if text, ok = bytes.CutPrefix(text, appendToken(token[:0], next)); !ok {
			return fmt.Errorf("expected token %d in %q", next, body)
		}
	}
	if l := r.all.latency; l != nil {
		l.record(r.subject, int(r.next.Load()), next)
	}
	r.next.Store(int64(next))
	return nil
}

func (r textReader) centrifugoReply(line []byte) error {
	switch {
	case string(line) == "{}": // a ping
		return r.send(opText, line)
	case bytes.HasPrefix(line, []byte(`{"push":`)):
		return r.message(nil, line)
	case bytes.Contains(line, []byte(`"error":`)):
		return fmt.Errorf("server error: %s", line)
	case bytes.HasPrefix(line, []byte(`{"id":2,`)):
		r.checkCaughtUp()
	}
	return nil
}
