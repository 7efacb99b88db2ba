//go:build load

package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// clientFlood records the outcomes of many connection attempts.
type clientFlood struct {
	mu          sync.Mutex // guards the fields below
	accepted    []*rawClient
	refused     int
	otherErrors []string
}

// connectMany makes n login attempts, 200 at a time, which is more than the server has spare
// descriptors for.
func (c *clientFlood) connectMany(t *testing.T, s *statuswire, n int, token string) {
	var all sync.WaitGroup
	slots := make(chan struct{}, 200)
	for range n {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			c.connectOne(t, s, token)
		})
	}
	all.Wait()
}

func (c *clientFlood) connectOne(t *testing.T, s *statuswire, token string) {
	var retryAfter string
	var body []byte
	dialer := ws.Dialer{
		OnHeader: func(key, value []byte) error {
			if strings.EqualFold(string(key), "Retry-After") {
				retryAfter = string(value)
			}
			return nil
		},
		OnStatusError: func(_ int, _ []byte, resp io.Reader) {
			if r, err := http.ReadResponse(bufio.NewReader(resp), nil); err == nil {
				retryAfter = r.Header.Get("Retry-After")
				body, _ = io.ReadAll(r.Body)
			}
		},
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	conn, buffered, _, err := dialer.Dial(ctx, s.WS)
	c.mu.Lock()
	defer c.mu.Unlock()
	var refused ws.StatusError
	switch {
	case err == nil:
		t.Cleanup(func() { conn.Close() })
		var raw io.Reader = conn
		if buffered != nil {
			raw = io.MultiReader(buffered, conn)
		}
		b := &rawClient{conn: conn, lines: bufio.NewReader(&frameReader{conn: readWriter{raw, conn}})}
		c.accepted = append(c.accepted, b)
		b.send(t, fmt.Sprintf("CONNECT {\"auth_token\":%q,\"protocol\":1}\r\nPING\r\n", token))
	case errors.As(err, &refused) && refused == http.StatusServiceUnavailable && retryAfter == "5" &&
		strings.Contains(string(body), "this server has all its connection slots in use"):
		c.refused++
	default:
		c.otherErrors = append(c.otherErrors, fmt.Sprint(err, " Retry-After ", retryAfter, " ", string(body)))
	}
}

// TestStressConnectionFloodLosesNoStatuses connects 2,000 clients to a server with 1,024
// descriptors. Each client is accepted or told to retry, and every published status is
// acknowledged, stored and delivered.
func TestStressConnectionFloodLosesNoStatuses(t *testing.T) {
	s := launchWithFileLimit(t, 1024, "--config", writeConfig(t, `
limits { connections_per_address: 100000, connections_per_user: 100000, upgrades_per_address: 100000, upgrades: 100000 }`)).mustBeReady(t)
	if !strings.Contains(s.Log(), "limit=768 descriptors=1024") {
		t.Errorf("the log does not report the limit:\n%s", s.Log())
	}
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	good := openRawClient(t, s)
	good.logIn(t, token, nil)
	good.send(t, "SUB status.c1.info 1\r\nPING\r\n")
	for good.line(t) != "PONG" {
	}
	p := newPublisher(t, s)
	p.publish("info", "before")

	// A service publishes sequentially throughout the flood.
	texts := []string{"before"}
	done, floodDone := make(chan struct{}), make(chan struct{})
	var failed error
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			select {
			case <-floodDone:
				return
			case <-time.After(2 * time.Millisecond):
			}
			text := fmt.Sprint("status ", i)
			if _, err := p.js.Publish(t.Context(), "status.c1.info", fmt.Appendf(nil, `{"text":%q}`, text)); err != nil {
				failed = fmt.Errorf("%s: %w", text, err)
				return
			}
			texts = append(texts, text)
		}
	}()
	var c clientFlood
	c.connectMany(t, s, 2000, token)
	for range 2 { // rejected clients retry
		c.connectMany(t, s, 1000, token)
	}
	close(floodDone)
	<-done
	if failed != nil {
		t.Fatal(failed)
	}
	t.Logf("%d clients accepted, %d told to retry, %d statuses published meanwhile", len(c.accepted), c.refused, len(texts))
	if len(c.otherErrors) > 0 {
		t.Fatalf("%d clients were neither accepted nor told to retry: %s", len(c.otherErrors), c.otherErrors[0])
	}
	// The limit of 768 includes the subscribed client and the test's own HTTP connections.
	if n := len(c.accepted); n < 700 || n > 767 {
		t.Errorf("%d clients were accepted", n)
	}
	p.publish("info", "behind")
	texts = append(texts, "behind")

	for _, want := range texts { // check delivery
		for {
			line := good.line(t)
			if strings.HasPrefix(line, "{") {
				if !strings.Contains(line, fmt.Sprintf("%q", want)) {
					t.Fatalf("delivered %s, want %q", line, want)
				}
				break
			}
		}
	}
	js, err := jetstream.New(connectAs(t, s, "operator"), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), "STATUS")
	if err != nil {
		t.Fatal(err)
	}
	if n := stream.CachedInfo().State.Msgs; n != uint64(len(texts)) {
		t.Errorf("%d are stored, want %d", n, len(texts))
	}
	if strings.Contains(s.Log(), "too many open files") {
		t.Error("the descriptors were used up")
	}
	res, err := http.Get(s.HTTP + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusOK {
		t.Error(res.Status)
	}

	// Closing connections frees their slots.
	for _, b := range c.accepted {
		b.conn.Close()
	}
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(20 * time.Millisecond) {
		var again clientFlood
		again.connectOne(t, s, token)
		if len(again.accepted) == 1 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("no slot is free after all clients closed")
		}
	}
}
