package clientconn_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// testSession is a session with a line-based transport that the test drives directly. The
// client receives:
//
//	MSG <sid> <data>  a message of a subscription
//	PING              acknowledged by calling HandleAck
//	END <reason>      the last line
type testSession struct {
	clientconn.Session
	fixture      *fixture
	clientConn   net.Conn      // the client's end
	started      chan struct{} // closed once Run has started
	disconnected chan struct{}
	holdOpen     chan struct{} // if not nil, Run waits for it to be closed

	fakeSlot

	mu    sync.Mutex // guards the fields below
	lines []string   // lines received by the client
	ended []string   // sid and reason of each SubscriptionEnded call
}

// fakeSlot records a session's calls to its Slot.
type fakeSlot struct {
	mu            sync.Mutex // guards the fields below
	loginResult   limit.Result
	mayFailResult limit.Result // set before login
	users         []status.UserID
	releases      int
}

func (p *fakeSlot) CheckFailures() limit.Result { return p.mayFailResult }
func (p *fakeSlot) RecordFailure()              {}
func (p *fakeSlot) LogOut()                     {}

func (p *fakeSlot) LoggedIn(u status.UserID) limit.Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.users = append(p.users, u)
	return p.loginResult
}

func (p *fakeSlot) Release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releases++
}

func (p *fakeSlot) isReleased() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.releases == 1
}

// connect adds a session to the hub. If read is false, the client never reads.
func (r *fixture) connect(read bool) *testSession { return r.connectHeld(read, nil) }

// connectHeld is like connect, but the session does not end until holdOpen is closed.
func (r *fixture) connectHeld(read bool, holdOpen chan struct{}) *testSession {
	r.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(r.t, err)
	defer listener.Close()
	clientConn, err := net.Dial("tcp", listener.Addr().String())
	testkit.Must(r.t, err)
	serverConn, err := listener.Accept()
	testkit.Must(r.t, err)
	s := &testSession{fixture: r, clientConn: clientConn, started: make(chan struct{}), disconnected: make(chan struct{}), holdOpen: holdOpen}
	s.Init(r.hub, serverConn, netip.MustParseAddrPort("192.0.2.7:1234"), &s.fakeSlot, s)
	if !r.hub.Serve(&s.Session) {
		r.t.Fatal("the hub does not serve")
	}
	<-s.started
	r.t.Cleanup(func() { clientConn.Close() })
	if read {
		go s.read() // exits when the connection closes
	}
	return s
}

// login connects a client and logs it in as user.
func (r *fixture) login(user string) *testSession {
	r.t.Helper()
	return r.loginNamed(user, "")
}

// loginNamed logs in with a connection name, which may make the session resumable.
func (r *fixture) loginNamed(user, name string) *testSession {
	r.t.Helper()
	s := r.connect(true)
	testkit.Must(r.t, s.LogIn(session.Login{Token: user, Name: name}, ""))
	s.BeginResumption(func() { s.Outbox().Put([]byte("PING\n")) }, func() {})
	return s
}

func (s *testSession) read() {
	for in := bufio.NewScanner(s.clientConn); in.Scan(); {
		s.mu.Lock()
		s.lines = append(s.lines, in.Text())
		s.mu.Unlock()
	}
	s.clientConn.Close()
}

// received returns the lines that the client has received, without pings.
func (s *testSession) received() (lines []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range s.lines {
		if line != "PING" {
			lines = append(lines, line)
		}
	}
	return lines
}

func (s *testSession) pings() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range s.lines {
		if line == "PING" {
			n++
		}
	}
	return n
}

// expectLines waits until the client has received exactly these lines.
func (s *testSession) expectLines(lines ...string) {
	s.fixture.t.Helper()
	want := strings.Join(lines, "\n")
	testkit.Eventually(s.fixture.t, fmt.Sprintf("the client receives %q", want), func() bool {
		got := strings.Join(s.received(), "\n")
		if !strings.HasPrefix(want, got) {
			s.fixture.t.Fatalf("client received %q, want %q", got, want)
		}
		return got == want
	})
}

func (s *testSession) endedSubs() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.ended...)
}

// disconnect ends the connection from the client's side and waits until the slot is released.
func (s *testSession) disconnect() {
	s.fixture.t.Helper()
	close(s.disconnected)
	testkit.Eventually(s.fixture.t, "the slot is released", s.isReleased)
}

// subscribe subscribes and returns the refusal, if any.
func (s *testSession) subscribe(subject, sid string) clienterr.Refusal {
	sub := &subscription{}
	sub.Init(&s.Session, subject, "", sid)
	r, _ := s.Subscribe(&sub.Subscription, sub)
	return r
}

// mustSubscribe subscribes and fails the test on a refusal.
func (s *testSession) mustSubscribe(subject, sid string) *clientconn.Subscription {
	s.fixture.t.Helper()
	if r := s.subscribe(subject, sid); r.IsRefused() {
		s.fixture.t.Fatalf("%s is refused: %+v", subject, r)
	}
	return s.Sub(sid)
}

// Run implements clientconn.Transport. It only waits, because the test calls the session
// directly.
func (s *testSession) Run() *clienterr.CloseReason {
	close(s.started)
	select {
	case <-s.disconnected:
	case <-s.Context().Done():
	}
	if s.holdOpen != nil {
		<-s.holdOpen
	}
	s.EndResumption()
	closing := clienterr.CloseNormal()
	return &closing
}

func (s *testSession) DrainInput(buf []byte) (int, error) { return s.Conn().Read(buf) }
func (s *testSession) EncodeClose(closing clienterr.CloseReason) []byte {
	return []byte("END " + closing.Reason + "\n")
}
func (s *testSession) CloseTimeout() time.Duration { return 0 }
func (*testSession) TransportName() string         { return "test" }

func (s *testSession) CloseReason(closing clienterr.CloseReason) (string, int) {
	return closing.Reason, int(closing.Code)
}

func (s *testSession) SubscriptionEnded(sub *clientconn.Subscription, r clienterr.Refusal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = append(s.ended, sub.SID()+" "+r.Reason)
}

// subscription is a receiver that writes each message as a line.
type subscription struct{ clientconn.Subscription }

// Deliver implements fanout.Receiver.
func (*subscription) Deleted(uint64) {}

func (s *subscription) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	if !s.MayReceive(m.Subject) {
		s.Withhold(m)
		return
	}
	m = s.AttachGap(m)
	if s.Outbox().Deliver(s.Tally(), fmt.Appendf(nil, "MSG %s %s\n", s.SID(), m.Data), m.Low) {
		s.Drop()
	}
}

// replyRecorder receives the replies to a request.
type replyRecorder chan string

func (a replyRecorder) OnPart(_ nats.Header, body []byte) { a <- "part " + string(body) }
func (a replyRecorder) OnLast(_ nats.Header, body []byte) { a <- "last " + string(body) }
func (a replyRecorder) OnTimeout()                        { a <- "none" }

func (a replyRecorder) next(t *testing.T) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	select {
	case got := <-a:
		return got
	case <-ctx.Done():
		t.Fatal("no answer")
		return ""
	}
}
