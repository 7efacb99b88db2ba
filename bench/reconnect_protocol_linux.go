package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/gobwas/ws"
)

// natsDialect is that of NATS clients over WebSocket.
type natsRecovery struct {
	tokens []string // by subject
	// history: the client asks for what it has missed. Otherwise it does nothing but
	// keep its name, as an unmodified one does.
	history bool
}

// natsTab is one connection of a NATS client.
type natsConn struct {
	*reconnectClient
	reader         natsReader
	historyRequest []byte   // for the history; nil when it is not asked for
	retries        int      // how often it was
	buffered       [][]byte // statuses that came while the answer is not complete
}

// firstPause is about how long a client waits before it asks again for a history that
// the server had no place for; each time it is twice as long. So does our own client.
const initialRetryDelay = 500 * time.Millisecond

// Names of the subscriptions.
const (
	sidStatus = "1"
	sidInbox  = "2"
	inbox     = "_INBOX.bench.1"
)

func (d *natsRecovery) open(t *reconnectClient) ([]byte, func([]byte) error) {
	n := &natsConn{reconnectClient: t}
	name := t.name
	if d.history {
		name = "bench" // too short to be resumed by
	}
	hello := fmt.Appendf(nil, "CONNECT {\"auth_token\":%q,\"name\":%q,\"protocol\":1,\"headers\":true,\"no_responders\":true,\"lang\":\"bench\",\"version\":\"1\"}\r\nSUB %s %s\r\n",
		d.tokens[t.subject], name, subjectOf(t.subject), sidStatus)
	if d.history && t.position > 0 {
		query := fmt.Sprintf(`{"categories":["engine"],"after":%d}`, t.position)
		n.historyRequest = fmt.Appendf(nil, "PUB edge.%s.history %s %d\r\n%s\r\n", conversationOf(t.subject), inbox, len(query), query)
		hello = fmt.Appendf(hello, "SUB %s %s\r\n%s", inbox, sidInbox, n.historyRequest)
	}
	return append(hello, "PING\r\n"...), func(b []byte) error { return n.reader.feed(b, n) }
}

func (n *natsConn) message(line, body []byte) error {
	fields := bytes.Fields(line)
	switch {
	case len(fields) < 4:
		return fmt.Errorf("not a message: %q", line)
	case string(fields[2]) == sidInbox:
		return n.handleHistoryReply(body)
	case n.historyRequest != nil:
		n.buffered = append(n.buffered, bytes.Clone(body))
		return nil
	}
	return n.handleStatus(body)
}

// answer takes one message of the answer to edge.<c>.history.
func (n *natsConn) handleHistoryReply(body []byte) error {
	if !bytes.HasPrefix(body, []byte("NATS/1.0 204")) {
		if bytes.Contains(body, []byte("\r\nNats-Service-Error-Code: 503\r\n")) {
			n.retryHistory()
			return nil
		}
		if bytes.Contains(body, []byte("\r\nNats-Service-Error")) {
			return fmt.Errorf("the history request was rejected: %q", body)
		}
		return n.handleStatus(body)
	}
	if bytes.Contains(body, []byte("Status-Truncated")) {
		return fmt.Errorf("the history is truncated: %q", body)
	}
	if bytes.Contains(body, []byte("Status-More")) {
		return fmt.Errorf("the history does not fit in one reply: %q", body)
	}
	n.historyRequest = nil
	held := n.buffered
	n.buffered = nil
	for _, body := range held {
		if err := n.handleStatus(body); err != nil {
			return err
		}
	}
	return nil
}

// askAgain asks once more, in a while.
func (n *natsConn) retryHistory() {
	pause := time.Duration((0.5 + rand.Float64()/2) * float64(initialRetryDelay<<min(n.retries, 5)))
	n.retries++
	ask := n.historyRequest
	time.AfterFunc(pause, func() { _ = n.send(ask) }) // an error is the reader's as well
}

func (n *natsConn) handleStatus(body []byte) error {
	sequence, err := sequenceOf(body)
	if err != nil {
		return err
	}
	n.position = max(n.position, sequence)
	return n.countStatus(body)
}

// sequenceOf reads the header Nats-Sequence.
func sequenceOf(body []byte) (uint64, error) {
	_, value, ok := bytes.Cut(body, []byte("\r\nNats-Sequence: "))
	value, _, found := bytes.Cut(value, lineEnd)
	if !ok || !found {
		return 0, fmt.Errorf("no sequence in %q", body)
	}
	return strconv.ParseUint(string(value), 10, 64)
}

func (n *natsConn) framePing(body []byte) error { return n.sendFrame(ws.OpPong, body) }
func (n *natsConn) ping() error                 { return n.send([]byte("PONG\r\n")) }
func (n *natsConn) pong()                       { n.checkCaughtUp(n.next.Load()) }

// centrifugoDialect is that of Centrifugo's clients, in JSON.
type centrifugoRecovery struct{ tokens []string }

func (d *centrifugoRecovery) open(t *reconnectClient) ([]byte, func([]byte) error) {
	hello := fmt.Appendf(nil, `{"id":1,"connect":{"token":%q,"name":"bench"}}`+"\n", d.tokens[t.subject])
	if t.epoch == "" {
		hello = fmt.Appendf(hello, `{"id":2,"subscribe":{"channel":%q}}`, conversationOf(t.subject))
	} else {
		hello = fmt.Appendf(hello, `{"id":2,"subscribe":{"channel":%q,"recover":true,"epoch":%q,"offset":%d}}`, conversationOf(t.subject), t.epoch, t.position)
	}
	c := &centrifugoConn{reconnectClient: t}
	return hello, func(b []byte) error { return c.frames.feed(b, c.frame) }
}

// centrifugoTab is one connection of a Centrifugo client.
type centrifugoConn struct {
	*reconnectClient
	frames frameReader
}

// publication is one status, as Centrifugo wraps it.
type publication struct {
	Offset uint64
	Data   json.RawMessage
}

func (c *centrifugoConn) frame(op byte, body []byte) error {
	switch op {
	case opClose:
		return fmt.Errorf("the server closed the socket: %q", body)
	case opPing:
		return c.sendFrame(ws.OpPong, body)
	}
	for reply := range bytes.SplitSeq(body, []byte("\n")) {
		if err := c.handleReply(reply); err != nil {
			return err
		}
	}
	return nil
}

func (c *centrifugoConn) handleReply(text []byte) error {
	if string(text) == "{}" { // a ping
		return c.send(text)
	}
	var r struct {
		Error     json.RawMessage
		Subscribe *struct {
			Epoch         string
			Offset        uint64
			Recovered     bool
			WasRecovering bool `json:"was_recovering"`
			Publications  []publication
		}
		Push *struct{ Pub *publication }
	}
	if len(text) == 0 {
		return nil
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return fmt.Errorf("%w in %q", err, text)
	}
	if r.Error != nil {
		return fmt.Errorf("server error: %s", r.Error)
	}
	if r.Push != nil && r.Push.Pub != nil {
		return c.handlePublication(*r.Push.Pub)
	}
	if r.Subscribe == nil {
		return nil
	}
	sub := r.Subscribe
	c.epoch = sub.Epoch
	if sub.WasRecovering && !sub.Recovered {
		c.position = sub.Offset
		c.skipMissed()
		return nil
	}
	for _, p := range sub.Publications {
		if err := c.handlePublication(p); err != nil {
			return err
		}
	}
	c.position = sub.Offset
	c.checkCaughtUp(c.next.Load())
	return nil
}

func (c *centrifugoConn) handlePublication(p publication) error {
	c.position = p.Offset
	return c.countStatus(p.Data)
}
