package app_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// slowAttacks are ways to hold a connection open without logging in: send begin, then send
// trickle once a second.
var slowAttacks = []struct {
	name           string
	begin, trickle string
}{
	{"nothing", "", ""},
	{"garbage", "\x16\x03\x01 \xff\xfe garbage\r\n\r\n", "garbage\r\n"},
	{"incomplete headers", "GET /ws HTTP/1.1\r\nHost: x\r\nX-", ""},
	{"headers, one byte a second", "GET /ws HTTP/1.1\r\nHost: x\r\nX-", "x"},
	{"a body, one byte a second", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n", "x"},
	{"a silent socket", upgrade, ""},
	{"a socket, half a frame", upgrade + "\x82\xfe", ""},
	{"a socket, garbage", upgrade + "garbage", "garbage"},
	{"a socket, CONNECT one byte a second", upgrade + "\x82\xff\x00\x00\x00\x00\x00\x00\x0f\xff\x00\x00\x00\x00CONNECT {", "x"},
	{"a socket, a ping a second", upgrade, "\x89\x80\x00\x00\x00\x00"},
}

const upgrade = "GET /ws HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"

// runSlowAttack runs an attack until the server closes the connection. It never closes first.
func runSlowAttack(ctx context.Context, addr, begin, trickle string) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, begin); err != nil {
		return nil
	}
	buf := make([]byte, 4096)
	for {
		if err := conn.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
			return ctx.Err()
		}
		_, err := conn.Read(buf)
		switch {
		case err == nil:
		case errors.Is(err, os.ErrDeadlineExceeded):
			if _, err := io.WriteString(conn, trickle); err != nil {
				return ctx.Err()
			}
		default:
			return ctx.Err()
		}
	}
}

// deliveryProbe is a publisher and a subscriber of the demo conversation, both real NATS
// clients.
type deliveryProbe struct {
	publisher *broadcaster.Publisher
	got       <-chan *nats.Msg
}

func newDeliveryProbe(t testing.TB, a *app.App, dir string) deliveryProbe {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(keys.ServiceFile(dir))
	testkit.Must(t, err)
	service, err := nats.Connect(a.Endpoints().NATS, key, nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(service.Close)
	publisher, err := broadcaster.NewPublisher(service, broadcaster.PublisherOptions{})
	testkit.Must(t, err)
	secret, err := keys.ReadTokenSecret(dir)
	testkit.Must(t, err)
	token, err := identity.Issue(secret, demo.Owner, time.Hour, time.Now())
	testkit.Must(t, err)
	client, err := nats.Connect(a.Endpoints().WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(client.Close)
	got := make(chan *nats.Msg, 1024)
	_, err = client.ChanSubscribe(status.Subject(demo.Conversation, "tool"), got)
	testkit.Must(t, err)
	testkit.Must(t, client.FlushTimeout(testkit.WaitLimit))
	return deliveryProbe{publisher, got}
}

// deliver publishes text and returns how long the subscriber took to receive it.
func (l deliveryProbe) deliver(ctx context.Context, text string) (time.Duration, error) {
	startedAt := time.Now()
	if _, err := l.publisher.Publish(ctx, demo.Conversation, status.Message{Category: "tool", Text: text}); err != nil {
		return 0, err
	}
	for {
		select {
		case m := <-l.got: // the demo's own statuses arrive too
			if strings.Contains(string(m.Data), text) {
				return time.Since(startedAt), nil
			}
		case <-ctx.Done():
			return 0, fmt.Errorf("%s was not delivered: %w", text, ctx.Err())
		}
	}
}

func startAttackTarget(t testing.TB, connectTimeout time.Duration) (*app.App, deliveryProbe) {
	t.Helper()
	dir := t.TempDir()
	a := startDemoApp(t, dir, connectTimeout)
	return a, newDeliveryProbe(t, a, dir)
}

func startDemoApp(t testing.TB, dir string, connectTimeout time.Duration) *app.App {
	t.Helper()
	a, err := app.New(app.Options{DataDir: dir, HTTP: "127.0.0.1:0", Demo: true, Gateway: gateway.Options{
		ConnectTimeout: connectTimeout,
		Limits:         limit.Options{ConnectionsPerAddress: limit.Rule{Value: 10_000}},
	}, Engine: engineOnFreePort(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Stop(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestSlowConnectionsTimeOutWithoutAffectingDelivery(t *testing.T) {
	testSlowConnections(t, testkit.WaitLimit)
}

// testSlowConnections expects each slow connection to be closed at most margin after its deadline.
func testSlowConnections(t *testing.T, margin time.Duration) {
	const (
		connections = 500
		timeout     = time.Second
	)
	longest := timeout + 5*time.Second + margin // the body deadline is 5 s after the header deadline
	a, l := startAttackTarget(t, timeout)
	addr := strings.TrimPrefix(a.Endpoints().HTTP, "http://")
	ctx, cancel := context.WithTimeout(t.Context(), longest)
	defer cancel()
	startedAt := time.Now()
	var all sync.WaitGroup
	var mu sync.Mutex
	took := map[string]time.Duration{}
	for i := range connections {
		tc := slowAttacks[i%len(slowAttacks)]
		all.Go(func() {
			if err := runSlowAttack(ctx, addr, tc.begin, tc.trickle); err != nil {
				t.Errorf("%s: %v", tc.name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			took[tc.name] = max(took[tc.name], time.Since(startedAt))
		})
	}
	done := make(chan struct{})
	go func() { all.Wait(); close(done) }()
	var delivered []time.Duration
	for n, finished := 0, false; !finished; n++ {
		d, err := l.deliver(t.Context(), fmt.Sprintf("number %d", n))
		if err != nil {
			t.Fatal(err)
		}
		delivered = append(delivered, d)
		select {
		case <-done:
			finished = true
		case <-time.After(10 * time.Millisecond):
		}
	}
	for _, tc := range slowAttacks {
		t.Logf("%-40s closed after %v", tc.name, took[tc.name].Round(10*time.Millisecond))
		if maxOpen := timeout + margin; took[tc.name] > maxOpen && !strings.HasPrefix(tc.name, "a body") {
			t.Errorf("%s: open for %v", tc.name, took[tc.name])
		}
	}
	slices.Sort(delivered)
	t.Logf("%d statuses delivered meanwhile, p99 %v", len(delivered), delivered[len(delivered)*99/100])
	if resp, _ := get(t, a.Endpoints().HTTP+"/healthz"); resp.StatusCode != 200 {
		t.Errorf("healthz: %s", resp.Status)
	}
}

// BenchmarkDeliveryWithSlowConnections delivers statuses sequentially while 500 slow
// connections from one address stay open, reconnecting as soon as they are closed.
//
// It reports p99-ms, the latency from publish to receive, both through nats.go.
func BenchmarkDeliveryWithSlowConnections(b *testing.B) {
	for _, connections := range []int{0, 500} {
		b.Run(fmt.Sprintf("%d", connections), func(b *testing.B) {
			a, l := startAttackTarget(b, 0)
			addr := strings.TrimPrefix(a.Endpoints().HTTP, "http://")
			ctx, cancel := context.WithCancel(b.Context())
			var all sync.WaitGroup
			for i := range connections {
				tc := slowAttacks[i%len(slowAttacks)]
				all.Go(func() {
					for ctx.Err() == nil {
						_ = runSlowAttack(ctx, addr, tc.begin, tc.trickle)
					}
				})
			}
			var delivered []time.Duration
			for b.Loop() {
				d, err := l.deliver(ctx, fmt.Sprintf("number %d", len(delivered)))
				if err != nil {
					b.Fatal(err)
				}
				delivered = append(delivered, d)
			}
			cancel()
			all.Wait()
			slices.Sort(delivered)
			b.ReportMetric(float64(delivered[len(delivered)*99/100].Microseconds())/1000, "p99-ms")
		})
	}
}
