package natssource_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/natssource"
	"github.com/statuswire/statuswire/internal/testutil/directorytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connections starts a server and returns one connection for the source and one for the
// service.
func connections(t *testing.T) (sourceConn, serviceConn *nats.Conn) {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	testkit.Must(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	connect := func() *nats.Conn {
		nc, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		return nc
	}
	return connect(), connect()
}

// fakeService is an in-memory directory service. It sends a heartbeat every few milliseconds.
type fakeService struct {
	t                       *testing.T
	sourceConn, serviceConn *nats.Conn
	slow                    sync.RWMutex // write-locked to block the checks for directorytest.Slow

	mu   sync.Mutex // guards the fields below
	rows map[status.ConversationID]*row
	subs []*nats.Subscription // nil while the service is down
	stop func()               // stops the heartbeats
}

type row struct {
	categories []string
	members    []status.UserID
}

func newFakeService(t *testing.T) *fakeService {
	s := &fakeService{t: t, rows: map[status.ConversationID]*row{}}
	s.sourceConn, s.serviceConn = connections(t)
	s.Up(func() {})
	t.Cleanup(s.Down)
	return s
}

func (s *fakeService) Source(t *testing.T) directorytest.Source {
	timeout := testkit.WaitLimit
	if strings.Contains(t.Name(), "outage") { // these cases wait for the timeout
		timeout = 3 * time.Second
	}
	source, err := natssource.New(natssource.Options{Conn: s.sourceConn, Timeout: timeout})
	testkit.Must(t, err)
	return source
}

func (s *fakeService) Up(whileDown func()) {
	whileDown()
	s.mu.Lock()
	defer s.mu.Unlock()
	for subject, handler := range map[string]func([]byte) any{"directory.check": s.check, "directory.conversations": s.conversations} {
		sub, err := s.serviceConn.Subscribe(subject, func(m *nats.Msg) {
			go func() { // a slow request must not block others
				data, _ := json.Marshal(handler(m.Data))
				_ = m.Respond(data) // fails only after the test has ended
			}()
		})
		testkit.Must(s.t, err)
		s.subs = append(s.subs, sub)
	}
	testkit.Must(s.t, s.serviceConn.FlushTimeout(testkit.WaitLimit))
	ctx, cancel := context.WithCancel(context.Background())
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		for ctx.Err() == nil {
			_ = s.serviceConn.Publish("directory.changed", nil)
			time.Sleep(10 * time.Millisecond)
		}
	})
	s.stop = func() { cancel(); heartbeats.Wait() }
}

func (s *fakeService) HoldSlow() func() {
	s.slow.Lock()
	return s.slow.Unlock
}

func (s *fakeService) Down() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.subs == nil {
		return
	}
	s.stop()
	for _, sub := range s.subs {
		testkit.Must(s.t, sub.Unsubscribe())
	}
	testkit.Must(s.t, s.serviceConn.FlushTimeout(testkit.WaitLimit))
	s.subs = nil
}

type lookupRequest struct {
	Conversation status.ConversationID
	User         status.UserID
	Limit        int
}

func (s *fakeService) check(data []byte) any {
	var q lookupRequest
	if err := json.Unmarshal(data, &q); err != nil {
		return err.Error()
	}
	if q.Conversation == directorytest.Slow {
		s.slow.RLock()
		defer s.slow.RUnlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.rows[q.Conversation]
	switch {
	case r == nil:
		return map[string]any{"allowed": false}
	case q.User == "":
		return map[string]any{"allowed": true, "categories": append([]string{}, r.categories...)}
	}
	return map[string]any{"allowed": slices.Contains(r.members, q.User)}
}

func (s *fakeService) conversations(data []byte) any {
	var q lookupRequest
	if err := json.Unmarshal(data, &q); err != nil {
		return err.Error()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	ids := []status.ConversationID{}
	for id, r := range s.rows {
		if slices.Contains(r.members, q.User) && len(ids) < q.Limit {
			ids = append(ids, id)
		}
	}
	return map[string]any{"conversations": ids}
}

// change modifies the rows and sends a notification unless the service is down.
func (s *fakeService) change(id status.ConversationID, change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	if s.subs != nil {
		testkit.Must(s.t, s.serviceConn.Publish("directory.changed", []byte(`{"conversation":"`+string(id)+`"}`)))
	}
}

func (s *fakeService) Put(id status.ConversationID, categories ...string) {
	s.change(id, func() { s.rows[id] = &row{categories: categories} })
}

func (s *fakeService) Delete(id status.ConversationID) { s.change(id, func() { delete(s.rows, id) }) }

func (s *fakeService) Grant(id status.ConversationID, user status.UserID) {
	s.change(id, func() { s.rows[id].members = append(s.rows[id].members, user) })
}

func (s *fakeService) Revoke(id status.ConversationID, user status.UserID) {
	s.change(id, func() {
		s.rows[id].members = slices.DeleteFunc(s.rows[id].members, func(u status.UserID) bool { return u == user })
	})
}

func (s *fakeService) Notify(text string) error {
	testkit.Must(s.t, s.serviceConn.Publish("directory.changed", []byte(text)))
	return nil
}

func TestDirectoryConformance(t *testing.T) {
	t.Parallel()
	directorytest.RunExternal(t, directorytest.Unacknowledged, func(t *testing.T) directorytest.Backend { return newFakeService(t) })
}

// sourceWithHandler returns a Source whose lookups are all served by handler.
func sourceWithHandler(t *testing.T, timeout time.Duration, handler func(*nats.Msg)) *natssource.Source {
	t.Helper()
	sourceConn, serviceConn := connections(t)
	_, err := serviceConn.Subscribe("directory.check", handler)
	testkit.Must(t, err)
	testkit.Must(t, serviceConn.FlushTimeout(testkit.WaitLimit))
	source, err := natssource.New(natssource.Options{Conn: sourceConn, Timeout: timeout})
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, source.Stop(context.Background())) })
	return source
}

func TestInvalidReplyDoesNotGrantAccess(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		handler func(*nats.Msg)
		want    string
	}{
		"garbage":    {func(m *nats.Msg) { _ = m.Respond([]byte("yes")) }, "does not have the form"},
		"nothing":    {func(m *nats.Msg) { _ = m.Respond(nil) }, "does not have the form"},
		"no allowed": {func(m *nats.Msg) { _ = m.Respond([]byte("{}")) }, "lacks the boolean field allowed"},
		"NATS service error": {func(m *nats.Msg) {
			_ = m.RespondMsg(&nats.Msg{Header: nats.Header{"Nats-Service-Error-Code": {"500"}, "Nats-Service-Error": {"no database"}}, Data: []byte(`{"allowed":true}`)})
		}, `the service returned error "500": "no database"`},
		"silence": {func(*nats.Msg) {}, "deadline exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			timeout := testkit.WaitLimit
			if name == "silence" {
				timeout = 100 * time.Millisecond // the test waits for this timeout
			}
			source := sourceWithHandler(t, timeout, c.handler)
			a, err := source.Lookup(t.Context(), directory.Query{Conversation: "c1", User: "alice"})
			if a.OK || err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %+v, %v, want %q", a, err, c.want)
			}
			if err := source.Check(t.Context()); !errors.Is(err, directory.ErrUnavailable) {
				t.Errorf("Check returned %v", err)
			}
		})
	}
}

func TestLookupRetriesDuringServiceRestart(t *testing.T) {
	t.Parallel()
	s := newFakeService(t)
	s.Put("c1")
	s.Grant("c1", "alice")
	source := s.Source(t)
	defer func() { testkit.Must(t, source.Stop(t.Context())) }()
	s.Down()
	done := make(chan error, 1)
	go func() {
		a, err := source.Lookup(context.Background(), directory.Query{Conversation: "c1", User: "alice"})
		if err == nil && !a.OK {
			err = errors.New("it is a no")
		}
		done <- err
	}()
	for s.sourceConn.Stats().OutMsgs == 0 {
		time.Sleep(time.Millisecond) // wait until the first request has been sent
	}
	s.Up(func() {})
	testkit.Must(t, <-done)
}

func TestOfUserWithoutResponderReturnsErrExternal(t *testing.T) {
	t.Parallel()
	source := sourceWithHandler(t, testkit.WaitLimit, func(*nats.Msg) {})
	if ids, err := source.OfUser(t.Context(), "alice", 10); !errors.Is(err, directory.ErrExternal) || !strings.Contains(err.Error(), "no responder on directory.conversations") {
		t.Errorf("got %v, %v", ids, err)
	}
}

func TestCustomSubject(t *testing.T) {
	t.Parallel()
	if _, err := natssource.New(natssource.Options{Conn: new(nats.Conn), Subject: "a.*"}); err == nil || !strings.Contains(err.Error(), `"a.*"`) {
		t.Errorf("got %v", err)
	}
	sourceConn, serviceConn := connections(t)
	_, err := serviceConn.Subscribe("acl.check", func(m *nats.Msg) { _ = m.Respond([]byte(`{"allowed":true}`)) })
	testkit.Must(t, err)
	testkit.Must(t, serviceConn.FlushTimeout(testkit.WaitLimit))
	source, err := natssource.New(natssource.Options{Conn: sourceConn, Subject: "acl"})
	testkit.Must(t, err)
	if a, err := source.Lookup(t.Context(), directory.Query{Conversation: "c1", User: "alice"}); err != nil || !a.OK {
		t.Errorf("got %+v, %v", a, err)
	}
	events := make(eventRecorder, 10)
	testkit.Must(t, source.Start(t.Context(), events))
	testkit.Must(t, sourceConn.FlushTimeout(testkit.WaitLimit))
	testkit.Must(t, serviceConn.Publish("acl.changed", []byte(`{"conversation":"c1"}`)))
	if got := <-events; got != "changed c1" {
		t.Errorf("reported %q", got)
	}
	testkit.Must(t, source.Stop(t.Context()))
}

// eventRecorder records a source's listener calls as strings.
type eventRecorder chan string

func (h eventRecorder) Changed(c directory.Change) {
	h <- "changed " + string(c.Conversation) + string(c.User)
}

func (h eventRecorder) want(t *testing.T, want ...string) {
	t.Helper()
	for _, w := range want {
		select {
		case got := <-h:
			if got != w {
				t.Fatalf("reported %q, want %q", got, w)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("%q was not reported", w)
		}
	}
}

func TestHeartbeatsCauseNoRecheck(t *testing.T) {
	t.Parallel()
	sourceConn, serviceConn := connections(t)
	source, err := natssource.New(natssource.Options{Conn: sourceConn})
	testkit.Must(t, err)
	h := make(eventRecorder, 100)
	testkit.Must(t, source.Start(t.Context(), h))
	testkit.Must(t, sourceConn.FlushTimeout(testkit.WaitLimit))
	for _, text := range []string{"", `{"user":"bob"}`, "", `{"user":"carol"}`} {
		testkit.Must(t, serviceConn.Publish("directory.changed", []byte(text)))
	}
	h.want(t, "changed bob", "changed carol")
	testkit.Must(t, source.Stop(t.Context()))
}

func TestNewValidatesOptions(t *testing.T) {
	t.Parallel()
	for _, o := range []natssource.Options{{}, {Conn: &nats.Conn{}, Timeout: -1}} {
		if _, err := natssource.New(o); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
}
