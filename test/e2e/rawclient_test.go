package e2e

import (
	"bufio"
	"encoding/json"
	"io"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// rawClient speaks the NATS protocol over a raw WebSocket, so it can send input that client
// libraries reject.
type rawClient struct {
	conn  net.Conn
	lines *bufio.Reader
}

// openRawClient connects and reads INFO. The caller sends CONNECT.
func openRawClient(t testing.TB, s *statuswire) *rawClient {
	t.Helper()
	conn, buffered, _, err := ws.Dial(t.Context(), s.WS)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	var raw io.Reader = conn
	if buffered != nil { // frames that came with the handshake
		raw = io.MultiReader(buffered, conn)
	}
	b := &rawClient{conn: conn, lines: bufio.NewReader(&frameReader{conn: readWriter{raw, conn}})}
	if line := b.line(t); !strings.HasPrefix(line, "INFO {") {
		t.Fatalf("first line %q, want INFO", line)
	}
	return b
}

// logIn sends CONNECT with the token and any extra options, and waits for the PONG.
func (b *rawClient) logIn(t testing.TB, token string, options map[string]any) {
	t.Helper()
	connect := map[string]any{"auth_token": token, "verbose": false, "protocol": 1, "headers": true, "no_responders": true}
	maps.Copy(connect, options)
	text, err := json.Marshal(connect)
	if err != nil {
		t.Fatal(err)
	}
	b.send(t, "CONNECT "+string(text)+"\r\nPING\r\n")
	for {
		switch line := b.line(t); {
		case line == "PONG":
			return
		case strings.HasPrefix(line, "-ERR"):
			t.Fatalf("login: %s", line)
		}
	}
}

// send writes one frame.
func (b *rawClient) send(t testing.TB, text string) {
	t.Helper()
	if err := wsutil.WriteClientBinary(b.conn, []byte(text)); err != nil {
		t.Fatal(err)
	}
}

// line reads the next protocol line, without the line ending.
func (b *rawClient) line(t testing.TB) string {
	t.Helper()
	if err := b.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	line, err := b.lines.ReadString('\n')
	if err != nil {
		t.Fatalf("after %q: %v", line, err)
	}
	return strings.TrimRight(line, "\r\n")
}

// frameReader presents the server's frames as one byte stream, and answers pings.
type frameReader struct {
	conn io.ReadWriter
	rest []byte
}

func (f *frameReader) Read(p []byte) (int, error) {
	for len(f.rest) == 0 {
		data, _, err := wsutil.ReadServerData(f.conn)
		if err != nil {
			return 0, err
		}
		f.rest = data
	}
	n := copy(p, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

// readWriter combines a separate reader and writer.
type readWriter struct {
	io.Reader
	io.Writer
}
