//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/wstest"
)

// transportClient is one browser tab on one transport.
type transportClient interface {
	// subscribe connects if necessary, and returns the error code of a rejection, or "". After
	// disconnect, it resumes using the transport's own mechanism.
	subscribe(subscribeOptions) (code string)
	// disconnect closes the connections without unsubscribing.
	disconnect()
	// cut is disconnect, and returns the events that the client had received but next had not returned.
	cut() []clientEvent
	// useToken replaces the token for later connections.
	useToken(string)
	// next returns the next status, or the end of a subscription or connection.
	next() clientEvent
}

type subscribeOptions struct {
	conversation   string
	categories     []string // empty means all
	minPriority    string
	conflateMillis int
	text, runs     string
}

// filter returns the options under the names that all transports use.
func (o subscribeOptions) filter() map[string]any {
	params := map[string]any{}
	if o.minPriority != "" {
		params["min_priority"] = o.minPriority
	}
	if o.conflateMillis != 0 {
		params["conflate_ms"] = o.conflateMillis
	}
	return params
}

// liveText returns the parameters text and runs.
func (o subscribeOptions) liveText() url.Values {
	params := url.Values{}
	for name, value := range map[string]string{"text": o.text, "runs": o.runs} {
		if value != "" {
			params.Set(name, value)
		}
	}
	return params
}

// clientEvent is a status, an error or a message of text=live. The last has the code "text" or "run".
type clientEvent struct {
	conversation string
	text         string // status text
	code         string // why a subscription or connection ended, or the name of an unexpected event
	eventID      string // the resume position, where the client keeps it
	payload      []byte // of a message of text=live
}

// connectionLost is the code of a connection that ended without a reason.
const connectionLost = "connection lost"

var transportClients = map[string]func(*clientBase) transportClient{
	"nats":    func(b *clientBase) transportClient { return &natsTransport{clientBase: b, name: rand.Text()} },
	"sse":     func(b *clientBase) transportClient { return &sseTransport{b} },
	"phoenix": func(b *clientBase) transportClient { return &phoenixTransport{clientBase: b} },
}

// clientBase holds what the transports share. Its event buffer is small, so a client whose
// test does not call next stops reading.
type clientBase struct {
	t       *testing.T
	server  *statuswire
	token   string
	events  chan clientEvent
	lastIDs map[string]string // by conversation

	ctx     context.Context // context of the current connections
	cancel  context.CancelFunc
	readers sync.WaitGroup
}

func newTransportClient(t *testing.T, transport string, s *statuswire, token string) transportClient {
	b := &clientBase{t: t, server: s, token: token, lastIDs: map[string]string{}}
	b.reset()
	t.Cleanup(func() { b.cancel(); b.readers.Wait() })
	return transportClients[transport](b)
}

func (b *clientBase) useToken(token string) { b.token = token }

func (b *clientBase) reset() {
	b.events = make(chan clientEvent, 16)
	b.ctx, b.cancel = context.WithCancel(context.Background())
}

func (b *clientBase) disconnect() {
	b.cancel()
	b.readers.Wait()
	b.reset()
}

func (b *clientBase) cut() (received []clientEvent) {
	b.cancel()
	b.readers.Wait()
	for len(b.events) > 0 {
		received = append(received, b.next())
	}
	b.reset()
	return received
}

func (b *clientBase) emit(e clientEvent) {
	if b.ctx.Err() != nil {
		return
	}
	select {
	case b.events <- e:
	case <-b.ctx.Done():
	}
}

func (b *clientBase) next() clientEvent {
	b.t.Helper()
	e := receiveFrom(b.t, b.events)
	if e.eventID != "" {
		b.lastIDs[e.conversation] = e.eventID
	}
	return e
}

func receiveFrom[T any](t *testing.T, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(testkit.WaitLimit):
		t.Fatal("timed out waiting for the server")
	}
	return v
}

// dial opens a WebSocket, or returns the error code of a refused upgrade.
func (b *clientBase) dial(path string, protocols ...string) (_ *clientSocket, code string) {
	b.t.Helper()
	dialer := ws.Dialer{Protocols: protocols, OnStatusError: func(_ int, _ []byte, response io.Reader) {
		if res, err := http.ReadResponse(bufio.NewReader(response), nil); err == nil {
			body, _ := io.ReadAll(res.Body)
			code = taggedCode(string(body))
		}
	}}
	conn, buffered, _, err := dialer.Dial(b.ctx, b.server.WS+path)
	if code != "" {
		return nil, code
	}
	if err != nil {
		b.t.Fatal(err)
	}
	context.AfterFunc(b.ctx, func() { _ = conn.Close() })
	s := &clientSocket{conn: conn, in: conn, ctx: b.ctx}
	if buffered != nil {
		s.in = buffered
	}
	return s, ""
}

type clientSocket struct {
	conn net.Conn
	in   io.Reader
	ctx  context.Context
	rest []byte // unread part of the current message
}

// message returns the next message. wsutil would reject the close code 1013.
func (s *clientSocket) message() ([]byte, error) {
	for {
		switch frame, err := wstest.ReadFrame(s.in); {
		case err != nil:
			return nil, err
		case frame.Header.OpCode == ws.OpClose:
			code, reason := ws.ParseCloseFrameData(frame.Payload)
			return nil, wsutil.ClosedError{Code: code, Reason: reason}
		case frame.Header.OpCode == ws.OpPing:
			s.write(ws.NewPongFrame(frame.Payload))
		default:
			return frame.Payload, nil
		}
	}
}

func (s *clientSocket) Read(p []byte) (n int, err error) {
	if len(s.rest) == 0 {
		s.rest, err = s.message()
	}
	n = copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, err
}

func (s *clientSocket) isOpen() bool { return s != nil && s.ctx.Err() == nil }

func (s *clientSocket) send(text string) { s.write(ws.NewTextFrame([]byte(text))) }

// write sends a frame with one call, so goroutines may share the socket. The reader reports failures.
func (s *clientSocket) write(frame ws.Frame) {
	_, _ = s.conn.Write(ws.MustCompileFrame(ws.MaskFrame(frame)))
}

var codeTag = regexp.MustCompile(`\[(\w+)(?: retry_after=\d+)?\]`)

// taggedCode returns the error code in a text, or else the text.
func taggedCode(text string) string {
	if tags := codeTag.FindAllStringSubmatch(text, -1); tags != nil {
		return tags[len(tags)-1][1]
	}
	return "untagged: " + text
}

func closeCodeOf(err error) string {
	if closed := (wsutil.ClosedError{}); errors.As(err, &closed) {
		return taggedCode(closed.Reason)
	}
	return connectionLost
}

// jsonErrorCode returns the error code of a JSON error, and "" for any other JSON.
func jsonErrorCode(body []byte) string {
	var reply struct{ Error *struct{ Reason string } }
	if err := json.Unmarshal(body, &reply); err != nil || reply.Error != nil && reply.Error.Reason == "" {
		return "no reason: " + string(body)
	}
	if reply.Error == nil {
		return ""
	}
	return reply.Error.Reason
}

func statusText(payload []byte) string { return curlEvent{"data": string(payload)}.text() }

// natsTransport resumes by its connection name.
type natsTransport struct {
	*clientBase
	name    string
	query   string // of the URL
	socket  *clientSocket
	sid     int
	replies chan string // an error code, or "" for a PONG
}

func (c *natsTransport) subscribe(o subscribeOptions) (code string) {
	c.t.Helper()
	var ops strings.Builder
	if !c.socket.isOpen() {
		query := c.query
		if o.text != "" {
			query = "?history=200&" + o.liveText().Encode()
		}
		if c.socket, code = c.dial("/" + query); code != "" {
			return code
		}
		socket, replies := c.socket, make(chan string, 64)
		c.replies = replies
		c.readers.Go(func() { c.read(socket, replies) })
		fmt.Fprintf(&ops, "CONNECT {\"auth_token\":%q,\"name\":%q,\"headers\":true}\r\nSUB _INBOX.r 0\r\n", c.token, c.name)
	}
	if filter := o.filter(); len(filter) > 0 || c.sid > 0 && ops.Len() > 0 { // resuming would keep the old options
		body, _ := json.Marshal(filter)
		fmt.Fprintf(&ops, "PUB gateway.options _INBOX.r %d\r\n%s\r\n", len(body), body)
	}
	categories, first := o.categories, c.sid+1
	if len(categories) == 0 {
		categories = []string{"*"}
	}
	for _, category := range categories {
		c.sid++
		fmt.Fprintf(&ops, "SUB status.%s.%s %d\r\n", o.conversation, category, c.sid)
	}
	c.socket.send(ops.String() + "PING\r\n")
	for reply := receiveFrom(c.t, c.replies); reply != ""; reply = receiveFrom(c.t, c.replies) {
		code = reply
	}
	for sid := first; code != "" && sid <= c.sid; sid++ { // all or nothing, like the other transports
		c.socket.send(fmt.Sprintf("UNSUB %d\r\n", sid))
	}
	return code
}

func (c *natsTransport) read(socket *clientSocket, replies chan<- string) {
	defer close(replies)
	in := bufio.NewReader(socket)
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			replies <- closeCodeOf(err)
			c.emit(clientEvent{code: closeCodeOf(err)})
			return
		}
		switch fields := strings.Fields(line); fields[0] {
		case "PING":
			if socket.isOpen() { // otherwise emit may have dropped what this would acknowledge
				socket.send("PONG\r\n")
			}
		case "PONG":
			replies <- ""
		case "-ERR":
			if code := taggedCode(line); code == "access_ended" {
				c.emit(clientEvent{conversation: strings.Split(line, ".")[1], code: code})
			} else {
				replies <- code
			}
		case "MSG", "HMSG":
			size, _ := strconv.Atoi(fields[len(fields)-1])
			body := make([]byte, size+len("\r\n"))
			if _, err := io.ReadFull(in, body); err != nil {
				c.emit(clientEvent{code: closeCodeOf(err)})
				return
			}
			var header []byte
			if fields[0] == "HMSG" {
				header, body, _ = bytes.Cut(body, []byte("\r\n\r\n"))
			}
			if bytes.Contains(header, []byte("Status-Truncated")) {
				c.emit(clientEvent{code: "gap"})
			}
			switch {
			case bytes.Contains(header, []byte("Status-Text: live")):
				c.emit(clientEvent{code: "text", payload: body})
			case bytes.Contains(header, []byte("Status-Run: current")):
				c.emit(clientEvent{code: "run", payload: body})
			case fields[2] != "0":
				c.emit(clientEvent{conversation: strings.Split(fields[1], ".")[1], text: statusText(body)})
			case jsonErrorCode(body) != "":
				replies <- jsonErrorCode(body)
			}
		}
	}
}

// sseTransport opens one stream per conversation and resumes with Last-Event-ID.
type sseTransport struct{ *clientBase }

func (c *sseTransport) subscribe(o subscribeOptions) (code string) {
	c.t.Helper()
	query := o.liveText()
	for name, value := range o.filter() {
		query.Set(name, fmt.Sprint(value))
	}
	if len(o.categories) > 0 {
		query.Set("categories", strings.Join(o.categories, ","))
	}
	req, err := http.NewRequestWithContext(c.ctx, http.MethodGet, c.server.HTTP+"/v1/conversations/"+o.conversation+"/events?"+query.Encode(), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	if id := c.lastIDs[o.conversation]; id != "" {
		req.Header.Set("Last-Event-ID", id)
	}
	res, err := c.server.client().Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return jsonErrorCode(body)
	}
	in := bufio.NewReader(res.Body)
	opening, err := readServerEvent(in)
	if err != nil {
		c.t.Fatal(err)
	}
	c.lastIDs[o.conversation] = opening["id"]
	c.readers.Go(func() {
		defer res.Body.Close()
		for {
			switch e, err := readServerEvent(in); {
			case err != nil:
				c.emit(clientEvent{code: connectionLost})
				return
			case e["event"] == "error":
				c.emit(clientEvent{conversation: o.conversation, code: jsonErrorCode([]byte(e["data"]))})
				return
			case e["event"] == "status":
				c.emit(clientEvent{conversation: o.conversation, text: e.text(), eventID: e["id"]})
			case e["event"] != "":
				c.emit(clientEvent{conversation: o.conversation, code: e["event"], eventID: e["id"], payload: []byte(e["data"])})
			}
		}
	})
	return ""
}

func readServerEvent(in *bufio.Reader) (curlEvent, error) {
	for e := (curlEvent{}); ; {
		line, err := in.ReadString('\n')
		if err != nil || line == "\n" {
			return e, err
		}
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		e[name] = value
	}
}

// phoenixTransport joins one channel per conversation and resumes with last_event_id.
type phoenixTransport struct {
	*clientBase
	socket  *clientSocket
	ref     int
	replies chan phoenixResponse
}

type phoenixResponse struct {
	Code      string
	Available []string `json:"available_categories"`
	EventID   string   `json:"event_id"`
}

func (c *phoenixTransport) subscribe(o subscribeOptions) (code string) {
	c.t.Helper()
	if !c.socket.isOpen() {
		bearer := "base64url.bearer.phx." + base64.RawStdEncoding.EncodeToString([]byte(c.token))
		if c.socket, code = c.dial("/socket/websocket?vsn=2.0.0", "phoenix", bearer); code != "" {
			return code
		}
		socket, replies := c.socket, make(chan phoenixResponse, 64)
		c.replies = replies
		c.readers.Go(func() { c.read(socket, replies) })
	}
	joinRef := strconv.Itoa(c.ref + 1)
	push := func(event string, payload map[string]any) phoenixResponse {
		c.ref++
		frame, _ := json.Marshal([]any{joinRef, strconv.Itoa(c.ref), "status:" + o.conversation, event, payload})
		c.socket.send(string(frame))
		return receiveFrom(c.t, c.replies)
	}
	params := o.filter()
	for name, values := range o.liveText() {
		params[name] = values[0]
	}
	if len(o.categories) > 0 {
		params["categories"] = o.categories
	}
	if id := c.lastIDs[o.conversation]; id != "" {
		params["last_event_id"] = id
	}
	reply := push("phx_join", params)
	if reply.Code == "" && len(o.categories) == 0 {
		reply = push("subscribe_categories", map[string]any{"categories": reply.Available})
	}
	if reply.EventID != "" {
		c.lastIDs[o.conversation] = reply.EventID
	}
	return reply.Code
}

func (c *phoenixTransport) read(socket *clientSocket, replies chan<- phoenixResponse) {
	for {
		var joinRef, ref *string
		var topic, event string
		var payload json.RawMessage
		frame, err := socket.message()
		if err == nil {
			err = json.Unmarshal(frame, &[]any{&joinRef, &ref, &topic, &event, &payload})
		}
		if err != nil {
			replies <- phoenixResponse{Code: closeCodeOf(err)}
			c.emit(clientEvent{code: closeCodeOf(err)})
			return
		}
		var body struct {
			Status   string
			Response phoenixResponse
			EventID  string `json:"event_id"`
		}
		_ = json.Unmarshal(payload, &body) // each event has only some of the fields
		switch conversation := strings.TrimPrefix(topic, "status:"); event {
		case "phx_reply":
			if body.Status != "ok" && body.Response.Code == "" {
				body.Response.Code = "no code: " + string(payload)
			}
			replies <- body.Response
		case "status_update":
			c.emit(clientEvent{conversation: conversation, text: statusText(payload), eventID: body.EventID})
		case "phx_close":
			c.emit(clientEvent{conversation: conversation, code: "access_ended"})
		case "presence_state", "presence_diff":
		default:
			c.emit(clientEvent{conversation: conversation, code: event, eventID: body.EventID, payload: payload})
		}
	}
}
