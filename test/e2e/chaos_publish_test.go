package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

// chaosPublisher is the service in the chaos test. It numbers each subject's statuses from 1,
// and retries a status with the same Nats-Msg-Id until it is acknowledged before it publishes
// the next.
type chaosPublisher struct {
	js          jetstream.JetStream
	subjects    map[string][]string // by conversation
	rate        float64             // statuses per second, per conversation
	repeatRatio float64             // fraction of statuses deliberately published twice
	seed        uint64
	padding     int // extra bytes per status

	published  atomic.Int64 // acknowledged statuses
	retries    atomic.Int64 // retries after a missing acknowledgement
	repeats    atomic.Int64 // deliberate duplicates
	duplicates atomic.Int64 // acknowledgements marked as duplicate

	mu       sync.Mutex          // guards the fields below
	acked    map[string][]uint64 // each subject's sequences, by status number
	faults   []string
	ackTimes []time.Duration // time to acknowledgement, including retries
}

// ackTimeout is how long a publish waits for its acknowledgement.
const ackTimeout = time.Second

func newChaosPublisher(t *testing.T, s *statuswire, url string, subjects map[string][]string) *chaosPublisher {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(filepath.Join(s.DataDir, "keys", "service.nk"))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(url, key, nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond),
		nats.IgnoreDiscoveredServers(), nats.PingInterval(time.Second), nats.MaxPingsOutstanding(2), nats.Timeout(2*time.Second),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // errors are expected in this test
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	return &chaosPublisher{js: js, subjects: subjects, acked: map[string][]uint64{}}
}

// run publishes at the configured rate until ctx is done, catching up after outages. It returns
// when all statuses are acknowledged, or with an error when abortCtx is done.
func (p *chaosPublisher) run(ctx, abortCtx context.Context) error {
	var all sync.WaitGroup
	for i, conversation := range slices.Sorted(maps.Keys(p.subjects)) {
		random := rand.New(rand.NewPCG(p.seed, uint64(i)))
		all.Go(func() { p.publish(ctx, abortCtx, random, p.subjects[conversation]) })
	}
	all.Wait()
	return abortCtx.Err()
}

// publish is the publishing loop of one conversation.
func (p *chaosPublisher) publish(ctx, abortCtx context.Context, random *rand.Rand, subjects []string) {
	tick := time.NewTicker(time.Duration(float64(time.Second) / p.rate))
	defer tick.Stop()
	start := time.Now()
	for count := 0; ; count++ {
		for float64(count) >= time.Since(start).Seconds()*p.rate {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
		if ctx.Err() != nil || !p.publishNext(abortCtx, random, subjects[random.IntN(len(subjects))]) {
			return
		}
	}
}

// publishNext publishes the subject's next status until it is acknowledged. Some statuses are
// sent twice, to simulate a lost acknowledgement or a mistaken retry.
func (p *chaosPublisher) publishNext(abortCtx context.Context, random *rand.Rand, subject string) bool {
	p.mu.Lock()
	n := len(p.acked[subject]) + 1
	p.mu.Unlock()
	twice, ackLost := random.Float64() < p.repeatRatio, random.IntN(2) == 0
	if twice {
		p.repeats.Add(1)
		if ackLost {
			_ = p.js.Conn().PublishMsg(p.message(subject, n)) // the next attempt reports any error
		}
	}
	start := time.Now()
	ack := p.tryPublish(abortCtx, subject, n)
	for ack == nil {
		if abortCtx.Err() != nil {
			return false
		}
		p.retries.Add(1)
		ack = p.tryPublish(abortCtx, subject, n)
	}
	p.mu.Lock()
	p.ackTimes = append(p.ackTimes, time.Since(start))
	p.acked[subject] = append(p.acked[subject], ack.Sequence)
	p.mu.Unlock()
	p.published.Add(1)

	if !twice || ackLost {
		return true
	}
	if second := p.tryPublish(abortCtx, subject, n); second != nil && (!second.Duplicate || second.Sequence != ack.Sequence) {
		p.fault("%s %d was stored as %d and, with the same id, again as %d", subject, n, ack.Sequence, second.Sequence)
	}
	return true
}

// message returns status n of a subject, with n as its Nats-Msg-Id.
func (p *chaosPublisher) message(subject string, n int) *nats.Msg {
	m := nats.NewMsg(subject)
	m.Header.Set(nats.MsgIdHdr, fmt.Sprint(n))
	m.Data = fmt.Appendf(nil, `{"text":"step %d of something that takes a while","metadata":{"n":%d,"padding":%q}}`, n, n, strings.Repeat("-", p.padding))
	return m
}

func (p *chaosPublisher) fault(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = append(p.faults, fmt.Sprintf(format, args...))
}

// tryPublish makes one attempt and returns nil if it is not acknowledged. A permanent rejection
// is a fault, because every status is valid.
func (p *chaosPublisher) tryPublish(abortCtx context.Context, subject string, n int) *jetstream.PubAck {
	ctx, cancel := context.WithTimeout(abortCtx, ackTimeout)
	defer cancel()
	ack, err := p.js.PublishMsg(ctx, p.message(subject, n), jetstream.WithRetryAttempts(0))
	if err == nil {
		if ack.Duplicate {
			p.duplicates.Add(1)
		}
		return ack
	}
	var refused *jetstream.APIError
	if errors.As(err, &refused) && !(&status.Error{Code: refused.Code, ErrCode: int(refused.ErrorCode)}).Retryable() {
		p.fault("%s %d was refused: %v", subject, n, err)
	}
	if !errors.Is(err, context.DeadlineExceeded) { // failed immediately: no server or no responders
		pause := time.NewTimer(50 * time.Millisecond)
		defer pause.Stop()
		select {
		case <-pause.C:
		case <-abortCtx.Done():
		}
	}
	return nil
}

// resetAckTimes clears the samples for ackLatency.
func (p *chaosPublisher) resetAckTimes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ackTimes = nil
}

// ackLatency returns the 99th percentile and the maximum time to acknowledgement.
func (p *chaosPublisher) ackLatency() (p99, slowest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.ackTimes) == 0 {
		return 0, 0
	}
	slices.Sort(p.ackTimes)
	return p.ackTimes[len(p.ackTimes)*99/100].Round(time.Millisecond), p.ackTimes[len(p.ackTimes)-1].Round(time.Millisecond)
}

// ackedSnapshot returns a copy of the sequences acknowledged so far.
func (p *chaosPublisher) ackedSnapshot() map[string][]uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	acked := map[string][]uint64{}
	for subject, list := range p.acked {
		acked[subject] = list[:len(list):len(list)]
	}
	return acked
}
