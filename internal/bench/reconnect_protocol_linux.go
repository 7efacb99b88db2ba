package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

// natsRecovery is the recoveryProtocol of NATS clients over WebSocket.
type natsRecovery struct {
	tokens []string // by subject
	// history makes the client request the missed statuses. Otherwise it only keeps its
	// connection name, as an unmodified client does, and the server resumes the subscription.
	history bool
	// subAfter makes it send its position with the SUB, and request the history only if the
	// server does not resume from there.
	subAfter bool
}

// natsConn is one connection of a NATS client.
type natsConn struct {
	*reconnectClient
	resuming       bool     // the SUB has a position, and the server has neither confirmed nor declined it
	historyRequest []byte   // the pending history request, or nil
	retries        int      // how often the server has rejected it
	buffered       [][]byte // live statuses that arrived before that, or before the end of the history
}

// initialRetryDelay is the longest delay before the first retry of a history request that an
// overloaded server rejected. It doubles with each retry, as in @statuswire/client.
const initialRetryDelay = 500 * time.Millisecond

// The subscription ids, and the reply subject for the history.
const (
	sidStatus = "1"
	sidInbox  = "2"
	inbox     = "_INBOX.bench.1"
)

func (r *natsRecovery) open(c *reconnectClient) ([]byte, parser) {
	n := &natsConn{reconnectClient: c}
	name := c.name
	if r.history {
		name = "bench" // too short for the server to resume by name
	}
	after := ""
	n.resuming = r.subAfter && c.epoch != ""
	if n.resuming {
		after = fmt.Sprintf(` AFTER {"epoch":%q,"after":0,"seen":{"engine":%d}}`, c.epoch, c.position)
	}
	hello := fmt.Appendf(connectLine(fmt.Sprintf(`"auth_token":%q,"name":%q`, r.tokens[c.subject], name)), "SUB %s %s%s\r\n", subjectOf(c.subject), sidStatus, after)
	if r.history && !n.resuming && (r.subAfter || c.position > 0) { // a position needs the epoch from a first history
		hello = append(hello, n.beginHistory()...)
	}
	return append(hello, "PING\r\n"...), natsParser(n, nil)
}

// beginHistory returns the operations that request the missed statuses.
func (n *natsConn) beginHistory() []byte {
	query := fmt.Sprintf(`{"categories":["engine"],"epoch":%q,"after":%d}`, n.epoch, n.position)
	n.historyRequest = fmt.Appendf(nil, "PUB edge.%s.history %s %d\r\n%s\r\n", conversationOf(n.subject), inbox, len(query), query)
	return fmt.Appendf(nil, "SUB %s %s\r\n%s", inbox, sidInbox, n.historyRequest)
}

func (n *natsConn) message(line, body []byte) error {
	fields := bytes.Fields(line)
	switch {
	case len(fields) < 4:
		return fmt.Errorf("not a message: %q", line)
	case string(fields[2]) == sidInbox:
		return n.handleHistoryReply(body)
	case bytes.HasPrefix(body, []byte("NATS/1.0 409")):
		n.resuming = false
		return n.send(opText, n.beginHistory())
	case n.resuming || n.historyRequest != nil:
		n.buffered = append(n.buffered, bytes.Clone(body))
		return nil
	}
	return n.handleStatus(body)
}

// handleHistoryReply handles one message of the reply to edge.<c>.history.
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
	n.epoch = headerValue(body, "Status-Epoch")
	return n.handleBuffered()
}

func (n *natsConn) handleBuffered() error {
	for _, body := range n.buffered {
		if err := n.handleStatus(body); err != nil {
			return err
		}
	}
	n.buffered = nil
	n.checkCaughtUp()
	return nil
}

// retryHistory schedules another history request.
func (n *natsConn) retryHistory() {
	delay := time.Duration((0.5 + rand.Float64()/2) * float64(initialRetryDelay<<min(n.retries, 5)))
	n.retries++
	request := n.historyRequest
	time.AfterFunc(delay, func() { _ = n.send(opText, request) }) // the reader also notices a broken connection
}

func headerValue(body []byte, name string) string {
	_, value, _ := bytes.Cut(body, []byte("\r\n"+name+": "))
	value, _, _ = bytes.Cut(value, lineEnd)
	return string(value)
}

func (n *natsConn) handleStatus(body []byte) error {
	sequence, err := strconv.ParseUint(headerValue(body, "Nats-Sequence"), 10, 64)
	if err != nil {
		return fmt.Errorf("no sequence in %q", body)
	}
	n.position = max(n.position, sequence)
	return n.countStatus(body)
}

func (n *natsConn) pong() {
	if n.historyRequest == nil {
		n.resuming = false
		n.group.failure.Record(n.handleBuffered())
	}
}

// centrifugoRecovery is the recoveryProtocol of Centrifugo's JSON clients.
type centrifugoRecovery struct{ tokens []string }

func (r *centrifugoRecovery) open(c *reconnectClient) ([]byte, parser) {
	recovery := ""
	if c.epoch != "" {
		recovery = fmt.Sprintf(`,"recover":true,"epoch":%q,"offset":%d`, c.epoch, c.position)
	}
	return centrifugoHello(r.tokens[c.subject], c.subject, recovery), lineParser(c, centrifugoConn{c}.handleReply)
}

// centrifugoConn is one connection of a Centrifugo client.
type centrifugoConn struct{ *reconnectClient }

// publication is a status in Centrifugo's envelope.
type publication struct {
	Offset uint64
	Data   json.RawMessage
}

func (c centrifugoConn) handleReply(text []byte) error {
	if string(text) == "{}" { // a ping
		return c.send(opText, text)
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
	c.checkCaughtUp()
	return nil
}

func (c centrifugoConn) handlePublication(p publication) error {
	c.position = p.Offset
	return c.countStatus(p.Data)
}
