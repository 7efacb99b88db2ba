//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const floodConversations = 40

// flood publishes numbered statuses without waiting. Status n goes to conversation
// n % floodConversations, which has one socket.
type flood struct {
	server     *statuswire // of the publishers
	publishers []*nats.Conn
	sent       int

	mu                  sync.Mutex
	accepted, delivered [floodConversations][]int
	replies, deliveries int
	rejected            int
}

func startFlood(t *testing.T, publishTo, subscribeOn *statuswire) *flood {
	t.Helper()
	f := &flood{server: publishTo}
	operator := connectAs(t, subscribeOn, "operator")
	token := subscribeOn.run(t, "token", "--user", "alice")
	subscribeOn.run(t, "conversation", "create", "quiet", "--owner", "alice")
	for c := range floodConversations {
		_, err := operator.Request("admin.conversation.create", fmt.Appendf(nil, `{"id":"f%d","owner":"alice"}`, c), testkit.WaitLimit)
		testkit.Must(t, err)
		nc, err := nats.Connect(subscribeOn.WS, nats.Token(token), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(nc.Close)
		_, err = nc.Subscribe(fmt.Sprintf("status.f%d.engine", c), func(m *nats.Msg) {
			var s struct{ Metadata struct{ N int } }
			if err := json.Unmarshal(m.Data, &s); err != nil {
				t.Error(err)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			f.delivered[c], f.deliveries = append(f.delivered[c], s.Metadata.N), f.deliveries+1
		})
		testkit.Must(t, err)
		testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
		testkit.Must(t, nc.LastError())
	}
	for i := range 4 {
		nc := connectAs(t, publishTo, "service")
		prefix := fmt.Sprintf("_INBOX.flood%d.", i)
		_, err := nc.Subscribe(prefix+"*", func(m *nats.Msg) {
			refusal := status.ErrorOf(m.Data)
			if refusal != nil && !refusal.Is(status.ErrOverloaded) {
				t.Errorf("unexpected reply %s", m.Data)
			}
			n, _ := strconv.Atoi(m.Subject[len(prefix):])
			f.record(n, refusal == nil)
		})
		testkit.Must(t, err)
		f.publishers = append(f.publishers, nc)
	}
	return f
}

func (f *flood) record(n int, accepted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.replies++
	if accepted {
		f.accepted[n%floodConversations] = append(f.accepted[n%floodConversations], n)
	} else {
		f.rejected++
	}
}

// counts returns the number of rejected statuses, and of those neither rejected nor both
// acknowledged and delivered.
func (f *flood) counts() (rejected, open int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rejected, f.sent - min(f.replies, f.rejected+f.deliveries)
}

func (f *flood) publish(t *testing.T, count, bytes int, wantReplies bool) {
	t.Helper()
	text := strings.Repeat("x", bytes)
	for range count {
		n, i := f.sent, f.sent%len(f.publishers)
		m := &nats.Msg{Subject: fmt.Sprintf("status.f%d.engine", n%floodConversations), Data: fmt.Appendf(nil, `{"text":"%s","metadata":{"n":%d}}`, text, n)}
		f.sent++
		if wantReplies {
			m.Reply = fmt.Sprintf("_INBOX.flood%d.%d", i, n)
		} else {
			f.record(n, true)
		}
		testkit.Must(t, f.publishers[i].PublishMsg(m))
	}
}

// maxOutsideBacklog limits the open statuses that the server may not have read yet. They fill less
// than half of max_pending, at which NATS would discard them.
const maxOutsideBacklog = 15_000

// untilRejected keeps the backlog growing, on a machine of any speed, until its memory is used up.
func (f *flood) untilRejected(t *testing.T) {
	t.Helper()
	for start := time.Now(); time.Since(start) < testkit.WaitLimit; time.Sleep(time.Millisecond) {
		rejected, open := f.counts()
		if rejected > 0 {
			return
		}
		backlog := int(parseMetrics(t, metricsText(t, f.server))["statuswire_publishes_waiting"])
		f.publish(t, min(20*int(time.Since(start).Milliseconds()), backlog+maxOutsideBacklog)-open, 1800, true)
	}
	t.Fatal("no status was rejected")
}

func (f *flood) wantAcceptedDelivered(t *testing.T, servers ...*statuswire) {
	t.Helper()
	testkit.Eventually(t, "every status is delivered or rejected", func() bool {
		_, open := f.counts()
		return open == 0
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	for c, accepted := range f.accepted {
		slices.Sort(accepted)
		if len(accepted) == 0 || !slices.Equal(f.delivered[c], accepted) {
			t.Errorf("conversation %d: the %d deliveries are not the %d accepted statuses in order", c, len(f.delivered[c]), len(accepted))
		}
	}
	for _, s := range servers {
		wantMetrics(t, parseMetrics(t, metricsText(t, s)), map[string]float64{
			"statuswire_nats_slow_consumers_total": 0, "statuswire_publishes_waiting": 0, `statuswire_publishes_total{result="dropped"}`: 0,
		})
		if strings.Contains(s.Log(), "dropping live messages") {
			t.Error("the fan-out's queue overflowed")
		}
	}
}

// The sockets belong to one user, and share their processor with the flood.
const floodLimits = "limits { connections_per_user: 100, queue: 16MB }"

func TestFloodDeliversEveryAcknowledgedStatus(t *testing.T) { // not parallel: it saturates the machine
	s := startStatuswire(t, "--config", writeConfig(t, floodLimits))
	f := startFlood(t, s, s)
	f.untilRejected(t)
	if m, err := f.publishers[0].Request("status.quiet.engine", []byte(`{"text":"hi"}`), testkit.WaitLimit); err != nil || status.ErrorOf(m.Data) != nil {
		t.Errorf("the quiet conversation: %v, %v", m, err)
	}
	f.wantAcceptedDelivered(t, s)
	testkit.Eventually(t, "the end is logged", func() bool { return strings.Contains(s.Log(), "the overload has ended") })
	if parseMetrics(t, metricsText(t, s))["statuswire_overload_seconds_total"] == 0 {
		t.Error("the overload is not in the metrics")
	}

	for count, bytes := range map[int]int{100_000: 150, 8000: 4000} {
		f.publish(t, count, bytes, false)
		f.wantAcceptedDelivered(t, s)
	}
}

func TestFloodOfClusterReachesEdge(t *testing.T) { // not parallel: it saturates the machine
	c := startCluster(t, 3, "--config", writeConfig(t, floodLimits))
	edge := c.joinEdge(t, "e1")
	c.awaitReady(t)
	leader := c.leader(t, "STATUS")
	follower := c.others(leader)[0]
	f := startFlood(t, follower.statuswire, edge.statuswire)
	follower.awaitConversation(t, fmt.Sprint("f", floodConversations-1))
	f.untilRejected(t)
	f.wantAcceptedDelivered(t, leader.statuswire, follower.statuswire, edge.statuswire)
}

func TestStatusesThatNATSDiscardsAreLogged(t *testing.T) { // not parallel: it saturates the machine
	s := startStatuswire(t, "--nats", writeConfig(t, "max_pending: 1MB"))
	var publishers sync.WaitGroup
	logged := func() bool { return strings.Contains(s.Log(), "the NATS server may be discarding") }
	for range 8 {
		nc := connectAs(t, s, "service")
		publishers.Go(func() {
			payload := make([]byte, 400)
			for start := time.Now(); !logged() && time.Since(start) < testkit.WaitLimit; {
				for range 5000 {
					_ = nc.Publish("status.unknown.engine", payload)
				}
			}
		})
	}
	publishers.Wait()
	if !logged() {
		t.Error("nothing was logged")
	}
	s.Kill()
}
