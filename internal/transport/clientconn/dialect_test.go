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

// speaker is a browser that speaks lines, and is told by the test what to ask for:
//
//	MSG <sid> <data>    a message of a subscription
//	PING                is answered by Receipted
//	END <reason>        the last line
type speaker struct {
	clientconn.Browser
	rig  *rig
	far  net.Conn      // the browser's end
	runs chan struct{} // closed when its goroutine runs: then the test acts in its place
	gone chan struct{}
	stay chan struct{} // it ends no sooner than that is closed; nil: at once

	place

	mu    sync.Mutex // guards what follows
	lines []string   // that have come at the browser's end
	ended []string   // what SubEnded was told: sid and reason
}

// place notes what the browser takes and gives back.
type place struct {
	mu      sync.Mutex // guards what follows
	refuses limit.Result
	fails   limit.Result // what MayFail says; is set before the login
	users   []status.UserID
	left    int
}

func (p *place) CheckFailures() limit.Result { return p.fails }
func (p *place) RecordFailure()              {}
func (p *place) LogOut()                     {}

func (p *place) LoggedIn(u status.UserID) limit.Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.users = append(p.users, u)
	return p.refuses
}

func (p *place) Leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left++
}

func (p *place) hasLeft() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.left == 1
}

// connect has a browser live in the hub. With read false nobody reads at its end.
func (r *rig) connect(read bool) *speaker { return r.staying(read, nil) }

// staying is connect for one that ends no sooner than stay is closed.
func (r *rig) staying(read bool, stay chan struct{}) *speaker {
	r.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(r.t, err)
	defer listener.Close()
	far, err := net.Dial("tcp", listener.Addr().String())
	testkit.Must(r.t, err)
	near, err := listener.Accept()
	testkit.Must(r.t, err)
	s := &speaker{rig: r, far: far, runs: make(chan struct{}), gone: make(chan struct{}), stay: stay}
	s.Init(r.hub, near, netip.MustParseAddrPort("192.0.2.7:1234"), &s.place, s)
	if !r.hub.Serve(&s.Browser) {
		r.t.Fatal("the hub does not serve")
	}
	<-s.runs
	r.t.Cleanup(func() { far.Close() })
	if read {
		go s.read() // ends with the connection
	}
	return s
}

// in connects a browser of the user and logs in.
func (r *rig) in(user string) *speaker {
	r.t.Helper()
	return r.named(user, "")
}

// named logs in with a name, which may make it resumable.
func (r *rig) named(user, name string) *speaker {
	r.t.Helper()
	s := r.connect(true)
	testkit.Must(r.t, s.LogIn(session.Login{Token: user, Name: name}, ""))
	s.BeginResumption(func() { s.Outbox().Put([]byte("PING\n")) })
	return s
}

func (s *speaker) read() {
	for in := bufio.NewScanner(s.far); in.Scan(); {
		s.mu.Lock()
		s.lines = append(s.lines, in.Text())
		s.mu.Unlock()
	}
	s.far.Close()
}

// heard is what has come at the browser's end, without pings.
func (s *speaker) heard() (lines []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range s.lines {
		if line != "PING" {
			lines = append(lines, line)
		}
	}
	return lines
}

func (s *speaker) pings() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range s.lines {
		if line == "PING" {
			n++
		}
	}
	return n
}

// hears waits until that and nothing else has come.
func (s *speaker) hears(lines ...string) {
	s.rig.t.Helper()
	want := strings.Join(lines, "\n")
	testkit.Eventually(s.rig.t, fmt.Sprintf("the browser hears %q", want), func() bool {
		got := strings.Join(s.heard(), "\n")
		if !strings.HasPrefix(want, got) {
			s.rig.t.Fatalf("the browser has heard %q, want %q", got, want)
		}
		return got == want
	})
}

func (s *speaker) endings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.ended...)
}

// hangUp ends the connection from the browser's side, and returns when all is given back.
func (s *speaker) hangUp() {
	s.rig.t.Helper()
	close(s.gone)
	testkit.Eventually(s.rig.t, "the browser has left", s.hasLeft)
}

// subscribe has a subscription be made and returns why not.
func (s *speaker) subscribe(subject, sid string) clienterr.Refusal {
	sub := &subscription{}
	sub.Init(&s.Browser, subject, "", sid)
	r, _ := s.Subscribe(&sub.Subscription, sub)
	return r
}

// hearing subscribes, which must succeed.
func (s *speaker) hearing(subject, sid string) *clientconn.Subscription {
	s.rig.t.Helper()
	if r := s.subscribe(subject, sid); r.Is() {
		s.rig.t.Fatalf("%s is refused: %+v", subject, r)
	}
	return s.Sub(sid)
}

// Run implements clientconn.Dialect: the test asks in its place.
func (s *speaker) Run() *clienterr.Closing {
	close(s.runs)
	select {
	case <-s.gone:
	case <-s.Context().Done():
	}
	if s.stay != nil {
		<-s.stay
	}
	s.EndResumption()
	why := clienterr.CloseDone()
	return &why
}

func (s *speaker) Rest(scrap []byte) (int, error)    { return s.Conn().Read(scrap) }
func (s *speaker) Last(why clienterr.Closing) []byte { return []byte("END " + why.Reason + "\n") }
func (s *speaker) LastWait() time.Duration           { return 0 }
func (*speaker) Transport() string                   { return "test" }

func (s *speaker) Told(why clienterr.Closing) (string, int) { return why.Reason, int(why.Code) }

func (s *speaker) SubEnded(sub *clientconn.Subscription, r clienterr.Refusal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = append(s.ended, sub.SID()+" "+r.Reason)
}

// subscription writes its messages as lines.
type subscription struct{ clientconn.Subscription }

// Deliver implements fanout.Receiver.
func (s *subscription) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	if !s.MayReceive(m.Subject) {
		s.KeepGap(m)
		return
	}
	m = s.TellGap(m)
	if s.Outbox().Deliver(s.Tally(), fmt.Appendf(nil, "MSG %s %s\n", s.SID(), m.Data), m.Low) {
		s.Drop()
	}
}

// answers takes the answers to a request.
type answers chan string

func (a answers) Part(_ nats.Header, body []byte) { a <- "part " + string(body) }
func (a answers) Last(_ nats.Header, body []byte) { a <- "last " + string(body) }
func (a answers) NoAnswer()                       { a <- "none" }

func (a answers) next(t *testing.T) string {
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
