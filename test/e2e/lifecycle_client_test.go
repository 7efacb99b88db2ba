package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// lifecycleTimeout limits every wait in the lifecycle tests. FuzzLifecycle lowers it while
// fuzzing.
var lifecycleTimeout = testkit.WaitLimit

// wireLine is one operation from the gateway.
type wireLine struct {
	verb    string // MSG (also for HMSG), -ERR, PONG, INFO, ...
	subject string
	sid     string
	seq     uint64 // Nats-Sequence, 0 for none
	headers bool
	body    []byte
	text    string // the whole line
}

// wireClient is a raw WebSocket connection that can split its writes into arbitrary frames, and
// records everything it receives.
type wireClient struct {
	conn net.Conn

	mu          sync.Mutex // guards the fields below
	lines       []wireLine
	pongs       int
	ended       bool // the reader has exited
	code        ws.StatusCode
	closeReason string
	protocolErr string // set if a frame held an incomplete operation
	changed     chan struct{}

	unsent []byte // this and pings are used only by the test's goroutine
	pings  int
}

func dialWireClient(url string) (*wireClient, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lifecycleTimeout)
	defer cancel()
	conn, in, _, err := ws.Dialer{}.Dial(ctx, url)
	if err != nil {
		return nil, err
	}
	if in == nil {
		in = bufio.NewReader(conn)
	}
	b := &wireClient{conn: conn, changed: make(chan struct{})}
	go b.read(in) // exits with the connection
	return b, nil
}

func (b *wireClient) read(in io.Reader) {
	for closed := false; !closed; {
		h, err := ws.ReadHeader(in)
		if err != nil {
			break
		}
		body := make([]byte, h.Length)
		if _, err := io.ReadFull(in, body); err != nil {
			break
		}
		switch h.OpCode {
		case ws.OpClose:
			closed = true
			b.mu.Lock()
			b.code, b.closeReason = ws.ParseCloseFrameData(body)
			b.mu.Unlock()
		case ws.OpPing:
			_ = ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewPongFrame(body)))
		case ws.OpBinary:
			b.parseFrame(body)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	close(b.changed)
	b.changed = make(chan struct{})
	_ = b.conn.Close()
}

// parseFrame splits a frame into operations, which must all be complete.
func (b *wireClient) parseFrame(frame []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(frame) > 0 {
		l, n, err := parseWireLine(frame)
		if err != nil {
			b.protocolErr = fmt.Sprintf("%v: %.300q", err, frame)
			return
		}
		frame = frame[n:]
		b.lines = append(b.lines, l)
		if l.verb == "PONG" {
			b.pongs++
		}
	}
	close(b.changed)
	b.changed = make(chan struct{})
}

func parseWireLine(b []byte) (l wireLine, n int, err error) {
	end := bytes.Index(b, []byte("\r\n"))
	if end < 0 {
		return l, 0, fmt.Errorf("half an operation in a frame")
	}
	l.text = string(b[:end])
	fields := strings.Fields(l.text)
	if len(fields) == 0 {
		return l, 0, fmt.Errorf("an empty line")
	}
	l.verb = fields[0]
	if l.verb != "MSG" && l.verb != "HMSG" {
		return l, end + 2, nil
	}
	size, err := strconv.Atoi(fields[len(fields)-1])
	if err != nil || len(b) < end+2+size+2 || string(b[end+2+size:end+4+size]) != "\r\n" {
		return l, 0, fmt.Errorf("a message that is not whole")
	}
	l.subject, l.sid = fields[1], fields[2]
	l.body = b[end+2 : end+2+size]
	if l.verb == "HMSG" {
		header, err := strconv.Atoi(fields[len(fields)-2])
		if err != nil || header > size {
			return l, 0, fmt.Errorf("a bad header size")
		}
		_, block, _ := bytes.Cut(l.body[:header], []byte("\r\n"))
		h, err := textproto.NewReader(bufio.NewReader(bytes.NewReader(block))).ReadMIMEHeader()
		if err != nil {
			return l, 0, err
		}
		l.seq, _ = strconv.ParseUint(h.Get("Nats-Sequence"), 10, 64)
		l.headers, l.verb, l.body = true, "MSG", l.body[header:]
	}
	return l, end + 4 + size, nil
}

// wait blocks until ok, which is called with mu held, returns true. It returns false on
// timeout.
func (b *wireClient) wait(ok func() bool) bool {
	timeout := time.After(lifecycleTimeout)
	for {
		b.mu.Lock()
		met, changed := ok(), b.changed
		b.mu.Unlock()
		if met {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		}
	}
}

// isEnded reports whether the reader has exited.
func (b *wireClient) isEnded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended
}

// linesFrom returns the received lines, starting at index n.
func (b *wireClient) linesFrom(n int) []wireLine {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lines[n:len(b.lines):len(b.lines)]
}

// Framing modes for send.
const (
	keepUnsent    = iota // buffer until the next send
	oneFrame             // send the buffer in one frame
	manyFrames           // split into several frames
	oneFragmented        // one message in fragments (RFC 6455, section 5.4)
)

// send writes lines in pieces of size bytes. It ignores write errors, because the reader
// detects a closed connection.
func (b *wireClient) send(mode, size int, lines ...string) {
	for _, l := range lines {
		b.unsent = append(b.unsent, l+"\r\n"...)
	}
	if mode == keepUnsent || len(b.unsent) == 0 {
		return
	}
	all := b.unsent
	b.unsent = nil
	if mode == oneFrame {
		size = len(all)
	}
	_ = b.conn.SetWriteDeadline(time.Now().Add(lifecycleTimeout))
	var out bytes.Buffer
	for first := true; len(all) > 0; first = false {
		n := min(size, len(all))
		f := ws.NewBinaryFrame(append([]byte(nil), all[:n]...))
		all = all[n:]
		if mode == oneFragmented {
			f.Header.Fin = len(all) == 0
			if !first {
				f.Header.OpCode = ws.OpContinuation
			}
		}
		_ = ws.WriteFrame(&out, ws.MaskFrame(f))
	}
	_, _ = b.conn.Write(out.Bytes())
}

// writeRaw flushes the buffer and then writes p without framing.
func (b *wireClient) writeRaw(p []byte) {
	b.send(oneFrame, 0)
	_, _ = b.conn.Write(p)
}

// ping flushes the buffer and sends a PING.
func (b *wireClient) ping() {
	b.pings++
	b.send(oneFrame, 0, "PING")
}

// awaitPong waits for the reply to the last ping, or for the connection to end.
func (b *wireClient) awaitPong() bool {
	return b.wait(func() bool { return b.ended || b.pongs >= b.pings })
}

// disconnect ends the connection with a close frame if clean is true, and otherwise with a
// reset.
func (b *wireClient) disconnect(clean bool) {
	if clean {
		b.send(oneFrame, 0)
		_ = ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, ""))))
		return
	}
	if tcp, ok := b.conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = b.conn.Close()
}

func connectLine(name, token, join string, headers, verbose bool) string {
	body, err := json.Marshal(map[string]any{
		"auth_token": token, "user": join, "headers": headers, "no_responders": headers,
		"verbose": verbose, "protocol": 1, "lang": "fuzz", "name": name,
	})
	if err != nil {
		panic(err)
	}
	return "CONNECT " + string(body)
}
