//go:build integration

package app_test

import (
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// readGate pauses and resumes a client's reads.
type readGate struct {
	mu sync.Mutex // held while reads are paused
}

// Dial implements nats.CustomDialer.
func (v *readGate) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return gatedConn{conn, v}, conn.(*net.TCPConn).SetReadBuffer(64 << 10)
}

type gatedConn struct {
	net.Conn
	gate *readGate
}

func (c gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.mu.Lock() // withhold the data while paused
	defer c.gate.mu.Unlock()
	return n, err
}

// metric returns the value of one series from /metrics.
func metric(t *testing.T, a *app.App, name string) float64 {
	t.Helper()
	_, body := get(t, a.Endpoints().Metrics)
	for line := range strings.Lines(body) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			v, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
	}
	t.Fatalf("no %s in the metrics", name)
	return 0
}

// A client stops reading in the middle of 8 MiB of history. The server must not buffer the
// rest, and must deliver it when the client resumes reading.
func TestHistoryAppliesBackpressureToSlowClient(t *testing.T) {
	dir := t.TempDir()
	a := newApp(t, app.Options{DataDir: dir, Demo: true})
	start(t, a)
	service, err := nats.NkeyOptionFromSeed(keys.ServiceFile(dir))
	testkit.Must(t, err)
	publisher, err := broadcaster.NewPublisher(connectAs(t, a.Endpoints().NATS, service), broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	text := strings.Repeat("x", 60<<10)
	for range 150 { // only these pass the filter: the demo has no urgent or run statuses in this category
		_, err := publisher.Publish(t.Context(), demo.Conversation, status.Message{Category: "tool", Text: text, Priority: status.PriorityUrgent})
		testkit.Must(t, err)
	}

	secret, err := keys.ReadTokenSecret(dir)
	testkit.Must(t, err)
	token, err := identity.Issue(secret, demo.Owner, time.Hour, time.Now())
	testkit.Must(t, err)
	v := &readGate{}
	client := connectAs(t, a.Endpoints().WS, nats.Token(token), nats.SetCustomDialer(v))
	inbox := client.NewInbox()
	got := make(chan *nats.Msg, 1000)
	_, err = client.ChanSubscribe(inbox, got)
	testkit.Must(t, err)
	testkit.Must(t, client.FlushTimeout(testkit.WaitLimit))
	v.mu.Lock()
	testkit.Must(t, client.PublishRequest(status.EdgeSubject(demo.Conversation, status.EdgeHistory), inbox, []byte(`{"categories":["tool"],"min_priority":"urgent","limit":10000}`)))

	peak, startedAt := 0.0, time.Now()
	var stableSince time.Time // when the queue size last changed
	for last := -1.0; stableSince.IsZero() || time.Since(stableSince) < time.Second; time.Sleep(20 * time.Millisecond) {
		now := metric(t, a, "statuswire_queued_bytes")
		peak = max(peak, now)
		if now == 0 || now != last {
			stableSince = time.Now()
		}
		last = now
		if time.Since(startedAt) > 15*time.Second { // the edge times out after 20 s
			v.mu.Unlock()
			t.Fatalf("queue size did not stabilize: %.0f bytes, peak %.0f", now, peak)
		}
	}
	if finished := metric(t, a, `statuswire_requests_total{endpoint="history-as",result="answered"}`); peak > 512<<10 || finished != 0 {
		t.Errorf("%.0f bytes queued in the gateway, %.0f history requests finished", peak, finished)
	}
	v.mu.Unlock()

	var seq uint64
	count := 0
	for {
		var m *nats.Msg
		select {
		case m = <-got:
		case <-time.After(20 * time.Second):
			t.Fatalf("timed out after %d statuses", count)
		}
		if len(m.Data) == 0 {
			if m.Header.Get(status.HeaderMore) != "true" || m.Header.Get(status.HeaderCount) != fmt.Sprint(count) {
				t.Errorf("end marker after %d statuses has headers %v", count, m.Header)
			}
			break
		}
		n, _ := strconv.ParseUint(m.Header.Get(status.HeaderSequence), 10, 64)
		if n <= seq || !bytes.Contains(m.Data, []byte(text)) {
			t.Fatalf("got status %d after %d", n, seq)
		}
		seq = n
		count++
	}
	if count < 100 || count > 140 {
		t.Errorf("got %d statuses of 60 KiB, want about 8 MiB", count)
	}
}
