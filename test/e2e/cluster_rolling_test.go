//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// steadyPublisher is a service that can connect to any node. It publishes statuses
// sequentially, retrying each until it is acknowledged.
type steadyPublisher struct {
	js jetstream.JetStream

	mu      sync.Mutex // guards the fields below
	acked   int        // number of stored statuses
	slowest time.Duration
	errors  map[string]int // by text
}

func newSteadyPublisher(t testing.TB, c *cluster) *steadyPublisher {
	t.Helper()
	var addresses []string
	for _, n := range c.Nodes {
		addresses = append(addresses, n.NATS)
	}
	all := *c.Nodes[0].statuswire
	all.NATS = strings.Join(addresses, ",")
	js, err := jetstream.New(connectAs(t, &all, "service", nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond)))
	if err != nil {
		t.Fatal(err)
	}
	return &steadyPublisher{js: js, errors: map[string]int{}}
}

func (p *steadyPublisher) ackedCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.acked
}

// run publishes until ctx is done, and finishes the status in progress.
func (p *steadyPublisher) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		start := time.Now()
		for {
			_, err := p.js.Publish(context.WithoutCancel(ctx), "status.c1.engine", fmt.Appendf(nil, `{"text":"kept %d"}`, n), jetstream.WithMsgID(fmt.Sprint("kept ", n)))
			if err == nil || errors.Is(err, nats.ErrConnectionClosed) { // the test has ended
				break
			}
			p.mu.Lock()
			p.errors[err.Error()]++
			p.mu.Unlock()
			time.Sleep(20 * time.Millisecond)
		}
		p.mu.Lock()
		p.acked, p.slowest = n+1, max(p.slowest, time.Since(start))
		p.mu.Unlock()
		time.Sleep(5 * time.Millisecond)
	}
}

// numberReceiver is a client that records which numbered statuses it has received. It
// reconnects to the next node when its node stops.
type numberReceiver struct {
	mu             sync.Mutex // guards the fields below
	got            map[int]bool
	last           time.Time
	longestSilence time.Duration // the longest time without a status
	errors         []string
}

func startNumberReceiver(t *testing.T, nodes []*clusterNode, token string) *numberReceiver {
	t.Helper()
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.WS)
	}
	return startNumberReceiverAt(t, token, addresses...)
}

func startNumberReceiverAt(t *testing.T, token string, addresses ...string) *numberReceiver {
	t.Helper()
	h, err := tryNumberReceiver(t, token, addresses...)
	testkit.Must(t, err)
	return h
}

// tryNumberReceiver is for a node that may be recovering from a fault, and then closes a new
// connection with a temporary error. A permanent refusal fails the test.
func tryNumberReceiver(t *testing.T, token string, addresses ...string) (*numberReceiver, error) {
	t.Helper()
	h := &numberReceiver{got: map[int]bool{}, last: time.Now()}
	nc, err := nats.Connect(strings.Join(addresses, ","), nats.DontRandomize(), nats.Token(token), nats.Name(nuid.Next()),
		nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond), nats.ReconnectJitter(0, 0), nats.Timeout(testkit.WaitLimit),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.errors = append(h.errors, err.Error())
		}))
	if errors.Is(err, nats.ErrAuthorization) {
		t.Fatal(err)
	}
	if err != nil {
		return nil, err
	}
	t.Cleanup(nc.Close)
	if _, err = nc.Subscribe("status.c1.engine", h.handle); err != nil {
		return nil, err
	}
	return h, nc.FlushTimeout(testkit.WaitLimit)
}

func (h *numberReceiver) handle(m *nats.Msg) {
	var s struct{ Text string }
	n := -1
	if err := json.Unmarshal(m.Data, &s); err == nil {
		_, _ = fmt.Sscanf(s.Text, "kept %d", &n) // n stays -1 for other texts
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.got[n] = true
	h.longestSilence, h.last = max(h.longestSilence, time.Since(h.last)), time.Now()
}

// isRefused reports whether the server has sent an error.
func (h *numberReceiver) isRefused() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.errors) > 0
}

// missing returns how many numbers in [from, to) have not been received.
func (h *numberReceiver) missing(from, to int) (missing int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n := from; n < to; n++ {
		if !h.got[n] {
			missing++
		}
	}
	return missing
}
