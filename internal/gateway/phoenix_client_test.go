package gateway_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/wstest"
)

// phoenixFixture is a fixture with the Phoenix endpoint, in which alice is a member of c1.
type phoenixFixture struct {
	*fixture
	endpoint string // http://…/socket
}

func newPhoenixFixture(t *testing.T, opts gateway.Options, change ...func(*gateway.Deps)) phoenixFixture {
	t.Helper()
	opts.Phoenix.Enabled = true
	r := newFixture(t, opts, change...)
	r.members.set("c1", "alice", true)
	mux := http.NewServeMux()
	r.gateway.MountPhoenix(mux)
	return phoenixFixture{r, newHTTPServer(t, mux).URL + "/socket"}
}

func tokenProtocol(token string) string {
	return "base64url.bearer.phx." + base64.RawStdEncoding.EncodeToString([]byte(token))
}

// phoenixSocket sends and expects frames as text.
type phoenixSocket struct {
	t       testing.TB
	conn    net.Conn
	in      io.Reader
	joinRef int
}

func (r phoenixFixture) connect(token string) *phoenixSocket {
	return r.connectWith("?vsn=2.0.0", token)
}

func (r phoenixFixture) connectWith(query, token string) *phoenixSocket {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.WaitLimit)
	defer cancel()
	dialer := ws.Dialer{Protocols: []string{"phoenix", tokenProtocol(token)}}
	conn, buffered, hs, err := dialer.Dial(ctx, "ws"+strings.TrimPrefix(r.endpoint, "http")+"/websocket"+query)
	testkit.Must(r.t, err)
	r.t.Cleanup(func() { _ = conn.Close() })
	if hs.Protocol != "phoenix" {
		r.t.Fatalf("the subprotocol is %q", hs.Protocol)
	}
	s := &phoenixSocket{r.t, conn, conn, 1}
	if buffered != nil {
		s.in = buffered
	}
	return s
}

func (s *phoenixSocket) send(format string, args ...any) {
	s.t.Helper()
	testkit.Must(s.t, wsutil.WriteClientText(s.conn, fmt.Appendf(nil, format, args...)))
}

// read returns the next frame other than a ping, which it leaves unanswered.
func (s *phoenixSocket) read() ws.Frame {
	s.t.Helper()
	for {
		if f := s.readAny(); f.Header.OpCode != ws.OpPing {
			return f
		}
	}
}

func (s *phoenixSocket) readAny() ws.Frame {
	s.t.Helper()
	testkit.Must(s.t, s.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit)))
	f, err := wstest.ReadFrame(s.in)
	testkit.Must(s.t, err)
	return f
}

// expect reads the next frame, which must contain the parts in their order.
func (s *phoenixSocket) expect(parts ...string) string {
	s.t.Helper()
	text := string(s.read().Payload)
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			s.t.Fatalf("got %s, want %q", text, parts)
		}
	}
	return text
}

// push sends a request on channel c1 with join_ref "1", and expects its reply as the next
// frame.
func (s *phoenixSocket) push(event, payload string, reply ...string) string {
	s.t.Helper()
	s.send(`["1","2","status:c1",%q,%s]`, event, payload)
	return s.expect(append([]string{`["1","2","status:c1","phx_reply",`}, reply...)...)
}

// join joins c1 with the join_ref "1", and returns the reply.
func (s *phoenixSocket) join(params string) string {
	s.t.Helper()
	reply := s.push("phx_join", params, `"status":"ok"`)
	s.expect(`["1",null,"status:c1","presence_state",`)
	return reply
}

// expectStatus checks that the next frame is a status with this text, and returns its event id.
func (s *phoenixSocket) expectStatus(text string) string {
	s.t.Helper()
	return eventIDIn(s.t, s.expect(fmt.Sprintf(`["%d",null,"status:c1","status_update",`, s.joinRef), fmt.Sprintf(`"text":%q`, text)))
}

// expectQuiet checks that the socket is open and has no pending frames.
func (s *phoenixSocket) expectQuiet() {
	s.t.Helper()
	s.send(`[null,"9","phoenix","heartbeat",{}]`)
	s.expect(`[null,"9","phoenix","phx_reply",{"status":"ok","response":{}}]`)
}

// expectClosed skips messages up to the close frame.
func (s *phoenixSocket) expectClosed(want ws.StatusCode, tag string) {
	s.t.Helper()
	f := s.read()
	for f.Header.OpCode != ws.OpClose {
		f = s.read()
	}
	if code, reason := ws.ParseCloseFrameData(f.Payload); code != want || !strings.Contains(reason, tag) {
		s.t.Fatalf("closed with %d %q, want %d and %q", code, reason, want, tag)
	}
	_ = s.conn.Close()
}

func eventIDIn(t testing.TB, frame string) (id string) {
	t.Helper()
	_, rest, _ := strings.Cut(frame, `"event_id":`)
	if err := json.NewDecoder(strings.NewReader(rest)).Decode(&id); err != nil {
		t.Fatalf("no event id in %s", frame)
	}
	return id
}
