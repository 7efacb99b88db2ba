package bench

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
)

// appendToken appends the text of the token with the given number. tokens_worker.mjs does the same.
func appendToken(b []byte, number int) []byte { return fmt.Appendf(b, " t%04d", number%10_000) }

// textReaders has one socket per conversation, which checks every token that it receives.
type textReaders struct {
	spec     socketSpec
	clients  *clientGroup
	expected int // tokens written to each conversation so far
	messages atomic.Int64
}

func (e *env) startTextReaders(ctx context.Context, s server, row Row) (*textReaders, error) {
	spec, err := s.socketSpec(row)
	if err != nil {
		return nil, err
	}
	url := "ws://" + spec.Address
	if spec.Server == Centrifugo {
		url += centrifugoPath
	}
	r := &textReaders{spec: spec}
	r.clients = newClientGroup(row.Sockets, row.Subjects, r)
	e.onStop(r.clients.disconnect)
	r.clients.connect(ctx, url, 0)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return r, r.clients.wait(ctx, "are subscribed", (*reconnectClient).hasReconnected)
}

// await waits until every socket has received count more tokens.
func (r *textReaders) await(ctx context.Context, count int) error {
	r.expected += count
	return r.clients.wait(ctx, "have all text", func(c *reconnectClient) bool { return c.next.Load() == int64(r.expected) })
}

func (r *textReaders) open(c *reconnectClient) ([]byte, parser) {
	token, reader := r.spec.Tokens[c.subject/maxPerUser], textReader{c, &r.messages}
	if r.spec.Server == Centrifugo {
		return centrifugoHello(token, c.subject, ""), lineParser(c, reader.centrifugoReply)
	}
	return fmt.Appendf(connectLine(fmt.Sprintf(`"auth_token":%q`, token)), "SUB %s 1\r\nPING\r\n", subjectOf(c.subject)), natsParser(reader, nil)
}

type textReader struct {
	*reconnectClient
	messages *atomic.Int64
}

func (r textReader) pong() { r.checkCaughtUp() }

// message searches the body instead of decoding it, to leave the CPU to the server.
func (r textReader) message(_, body []byte) error {
	_, text, _ := bytes.Cut(body, []byte(`"text":"`))
	r.messages.Add(1)
	var ok bool
	for ; !bytes.HasPrefix(text, []byte(`"`)); r.next.Add(1) {
		var token [8]byte
		if text, ok = bytes.CutPrefix(text, appendToken(token[:0], int(r.next.Load()))); !ok {
			return fmt.Errorf("expected token %d in %q", r.next.Load(), body)
		}
	}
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
