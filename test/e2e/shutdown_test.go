//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// ackedStatuses maps each acknowledged sequence to its status text.
type ackedStatuses struct {
	mu    sync.Mutex
	texts map[uint64]string
}

func (a *ackedStatuses) add(seq uint64, text string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.texts[seq] = text
	return len(a.texts)
}

// publishUntil publishes up to total statuses asynchronously until the connection closes, and
// returns the acknowledged ones. It calls onThousandAcks once, after 1,000 acknowledgements.
func publishUntil(t *testing.T, s *statuswire, total int, onThousandAcks func()) *ackedStatuses {
	t.Helper()
	a := &ackedStatuses{texts: map[uint64]string{}}
	connClosed := make(chan struct{})
	nc := connectAs(t, s, "service", nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { close(connClosed) }))
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(64), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	categories := []string{"engine", "tool", "workflow", "progress", "error", "info"}
	var once sync.Once
	var settled sync.WaitGroup
	for i := range total {
		text := fmt.Sprintf("status %d", i)
		subject, payload := "status.c1."+categories[i%len(categories)], fmt.Appendf(nil, `{"text":%q}`, text)
		future, err := js.PublishAsync(subject, payload)
		for errors.Is(err, jetstream.ErrTooManyStalledMsgs) && !nc.IsClosed() { // returned after 200 ms without an acknowledgement
			future, err = js.PublishAsync(subject, payload)
		}
		if err != nil {
			break // the server is gone
		}
		settled.Go(func() {
			select {
			case ack := <-future.Ok():
				if a.add(ack.Sequence, text) == 1000 {
					once.Do(onThousandAcks)
				}
			case <-future.Err():
			case <-connClosed:
			}
		})
	}
	settled.Wait()
	return a
}

// checkStored checks that each acknowledged status is in the stream, unchanged.
func checkStored(t *testing.T, s *statuswire, a *ackedStatuses) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	js, err := jetstream.New(connectAs(t, s, "operator"), longJetStreamTimeout)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(ctx, "STATUS")
	if err != nil {
		t.Fatal(err)
	}
	for seq, text := range a.texts {
		m, err := stream.GetMsg(ctx, seq)
		if err != nil {
			t.Fatalf("sequence %d was acknowledged and is not there: %v", seq, err)
		}
		if !strings.HasPrefix(m.Subject, "status.c1.") || !strings.Contains(string(m.Data), fmt.Sprintf("%q", text)) {
			t.Fatalf("sequence %d: %s %s, want %q", seq, m.Subject, m.Data, text)
		}
	}
	t.Logf("%d acknowledged, all stored", len(a.texts))
}

// closeCode reads to the end and returns the code of the close frame, 0 without one.
func (b *rawClient) closeCode() int {
	if err := b.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit)); err != nil {
		return 0
	}
	for {
		_, err := b.lines.ReadString('\n')
		var closed wsutil.ClosedError
		switch {
		case errors.As(err, &closed):
			return int(closed.Code)
		case err != nil:
			return 0
		}
	}
}

func TestKillLosesNoAcknowledgedStatus(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startStatuswireIn(t, dir)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	const maxStatuses = 60_000 // the stream's capacity; the kill comes much earlier
	a := publishUntil(t, s, maxStatuses, s.Kill)
	if n := len(a.texts); n < 1000 || n >= maxStatuses {
		t.Fatalf("%d acknowledged: the kill did not come in the middle", n)
	}
	checkStored(t, startStatuswireIn(t, dir), a)
}

func TestSIGTERMClosesClientsAndKeepsAcknowledgedStatuses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	config := writeConfig(t, "retention { max_per_subject: 1000000 }")
	s := startStatuswireIn(t, dir, "--config", config)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	token := s.run(t, "token", "--user", "alice")
	var browsers []*rawClient
	for range 5 {
		b := openRawClient(t, s)
		b.logIn(t, token, nil)
		b.send(t, "SUB status.c1.engine 1\r\nPING\r\n")
		b.line(t) // the PONG
		browsers = append(browsers, b)
	}
	closed := make(chan int, len(browsers))
	for _, b := range browsers {
		go func() { closed <- b.closeCode() }() // exits with the socket
	}
	stopped := make(chan error, 1)
	const maxStatuses = 1_000_000 // the stop comes much earlier
	a := publishUntil(t, s, maxStatuses, func() { go func() { stopped <- s.Stop() }() })
	if err := <-stopped; err != nil {
		t.Fatalf("the shutdown was not clean: %v", err)
	}
	if n := len(a.texts); n < 1000 || n >= maxStatuses {
		t.Fatalf("%d acknowledged: the stop did not come in the middle", n)
	}
	for range browsers {
		if code := <-closed; code != 1001 {
			t.Errorf("a client was closed with %d, want 1001", code)
		}
	}
	checkStored(t, startStatuswireIn(t, dir, "--config", config), a)
}
