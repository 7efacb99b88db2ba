package app_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	shortLogBytes = 128_000
	longLogBytes  = 4_000_000
	linkViewers   = 150
)

// sharedLogs is a server with a read-only link.
type sharedLogs struct {
	tb                testing.TB
	service, operator *nats.Conn
	address, token    string
}

func newSharedLogs(tb testing.TB) sharedLogs {
	dir := tb.TempDir()
	a := startDemoApp(tb, dir, 0)
	connect := func(file, inbox string) *nats.Conn {
		key, err := nats.NkeyOptionFromSeed(file)
		testkit.Must(tb, err)
		nc, err := nats.Connect(a.Endpoints().NATS, key, nats.CustomInboxPrefix(inbox), nats.Timeout(testkit.WaitLimit))
		testkit.Must(tb, err)
		tb.Cleanup(nc.Close)
		return nc
	}
	var link struct{ Token string }
	operator := connect(keys.OperatorFile(dir), "_INBOX_operator")
	testkit.Must(tb, requestInto(&link, operator, "admin.conversation.share", `{"id":%q}`, demo.Conversation))
	return sharedLogs{tb, connect(keys.ServiceFile(dir), "_INBOX"), operator, a.Endpoints().WS, link.Token}
}

// requestInto decodes the reply, unless reply is nil.
func requestInto(reply any, nc *nats.Conn, subject, format string, args ...any) error {
	m, err := nc.Request(subject, fmt.Appendf(nil, format, args...), testkit.WaitLimit)
	if err != nil {
		return err
	}
	if refusal := status.ErrorOf(m.Data); refusal != nil {
		return refusal
	}
	if reply == nil {
		return nil
	}
	return json.Unmarshal(m.Data, reply)
}

func (s sharedLogs) send(category status.Category, format string, args ...any) {
	testkit.Must(s.tb, requestInto(nil, s.service, status.Subject(demo.Conversation, category), format, args...))
}

// write starts a run, if necessary, and appends to its log.
func (s sharedLogs) write(run string, bytes int) {
	lines := strings.Repeat("--- PASS: TestCheckoutTotalsAdd (0.01s)\n", 400)
	s.send(status.RunRequests, `{"op":"start","run":%q,"timeout":"1h"}`, run)
	for range bytes / len(lines) {
		s.send("engine", `{"run":%q,"append":"output","text":%q}`, run, lines)
	}
}

func (s sharedLogs) connect() (*nats.Conn, error) {
	return nats.Connect(s.address, nats.Token(s.token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
}

func readTail(nc *nats.Conn, id string, wantBytes int) error {
	var run status.Run
	err := requestInto(&run, nc, status.EdgeSubject(demo.Conversation, status.EdgeRun), `{"op":"get","run":%q,"tail":true}`, id)
	if got := run.Omitted["output"] + len(run.Parts["output"]); err == nil && got != wantBytes {
		return fmt.Errorf("the log has %d bytes, want %d", got, wantBytes)
	}
	return err
}

// view does what the link's page does, without retries.
func view(nc *nats.Conn, run string, wantBytes int) error {
	_, early := nc.SubscribeSync(status.Subject(demo.Conversation, "workflow"))
	tail := readTail(nc, run, wantBytes)
	_, late := nc.SubscribeSync(status.ConversationSubjects(demo.Conversation))
	history := requestInto(nil, nc, status.EdgeSubject(demo.Conversation, status.EdgeHistory), `{"categories":["workflow"]}`)
	return errors.Join(early, tail, late, history, nc.LastError())
}

// openTogether returns when all viewers have the end of the log.
func (s sharedLogs) openTogether(run string, wantBytes int) {
	var conns []*nats.Conn
	for range linkViewers {
		nc, err := s.connect()
		testkit.Must(s.tb, err)
		defer nc.Close()
		conns = append(conns, nc)
	}
	var viewers sync.WaitGroup
	for _, nc := range conns {
		viewers.Go(func() {
			if err := view(nc, run, wantBytes); err != nil {
				s.tb.Error(err)
			}
		})
	}
	viewers.Wait()
}

func TestViewersOfOneLinkReadSmallLogTogether(t *testing.T) {
	const logBytes = 16_000
	s := newSharedLogs(t)
	s.write("build", logBytes)
	s.openTogether("build", logBytes)
}

func TestTailFollowsGrowingAndRestartedLog(t *testing.T) {
	s := newSharedLogs(t)
	nc, err := s.connect()
	testkit.Must(t, err)
	defer nc.Close()
	for n := 1; n <= 3; n++ {
		s.write("build", 2*shortLogBytes)
		testkit.Must(t, readTail(nc, "build", n*2*shortLogBytes))
	}
	s.send(status.RunRequests, `{"op":"start","run":"build","attempt":2}`)
	s.send("engine", `{"run":"build","attempt":2,"append":"output","text":"again"}`)
	testkit.Must(t, readTail(nc, "build", len("again")))
}

// BenchmarkSharedLog compares the tails of a 4 MB and a 128 kB log, for their first reader and for a later one.
// Then 150 viewers open another 4 MB log together. Any error fails it.
func BenchmarkSharedLog(b *testing.B) {
	s := newSharedLogs(b)
	nc, err := s.connect()
	testkit.Must(b, err)
	defer nc.Close()
	took := map[string]map[int]time.Duration{"first": {}, "later": {}}
	s.write("warm-up", shortLogBytes)
	testkit.Must(b, readTail(nc, "warm-up", shortLogBytes))
	for i := 0; b.Loop(); i++ {
		for _, bytes := range []int{shortLogBytes, longLogBytes} {
			run := fmt.Sprint(i, "-", bytes)
			s.write(run, bytes)
			s.send(status.RunRequests, `{"op":"end","run":%q,"state":"completed"}`, run)
			for _, reader := range []string{"first", "later"} {
				startedAt := time.Now()
				testkit.Must(b, readTail(nc, run, bytes))
				took[reader][bytes] += time.Since(startedAt)
			}
		}
	}
	for reader, times := range took {
		b.ReportMetric(1000*times[longLogBytes].Seconds()/float64(b.N), "ms/"+reader+"-tail")
		b.ReportMetric(float64(times[longLogBytes])/float64(times[shortLogBytes]), reader+"-ratio")
	}
	s.write("crowded", longLogBytes)
	startedAt := time.Now()
	s.openTogether("crowded", longLogBytes)
	b.ReportMetric(time.Since(startedAt).Seconds(), "s/150-viewers")
}
