//go:build load

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Parameters of the access churn test, which changes memberships while clients receive
// statuses.
const (
	churnUsers              = 67
	churnClients            = 201 // three per user
	churnConversations      = 20
	churnMembershipsPerUser = 4 // conversations that each user joins and leaves
	churnChangesPerSecond   = 50
	churnTotalChanges       = 1000 // regardless of how long they take
	churnStatusesPerSecond  = 5    // per conversation

	// maxAccessLag is how stale the access data behind a delivery may be. On a slow machine,
	// accessHops times the current delivery latency is added, because a change must be stored,
	// propagated and re-evaluated. The total is capped at maxAccessLagUnderLoad.
	maxAccessLag          = time.Second
	accessHops            = 3
	maxAccessLagUnderLoad = 10 * time.Second
	// accessCooldown is the pause after a membership change has taken effect, so that statuses
	// are delivered before the next change.
	accessCooldown = time.Second
	// accessDrainTimeout is how long the end of a subscription waits for earlier acknowledged
	// statuses when delivery is slow; see docs/reference/protocol.md.
	accessDrainTimeout = 250 * time.Millisecond
)

// interval is a time range, in nanoseconds since the test began. to is 0 while it is open.
type interval struct{ from, to int64 }

func (s interval) String() string {
	return fmt.Sprintf("%v to %v", time.Duration(s.from), time.Duration(s.to))
}

// membership is one user in one conversation.
type membership struct {
	user         status.UserID
	conversation status.ConversationID

	mu      sync.Mutex // guards the fields below
	member  bool
	changed time.Time
	subs    []*churnSub // across all of the user's clients
	access  []interval  // possible access: from the add request to the removal reply
	steady  []interval  // certain access: from the add reply to the removal request
}

// churnSub records one subscription of one client, from its SUB to its end.
type churnSub struct {
	membership *membership
	sentAt     int64        // when the SUB was sent
	ready      int64        // when the SUB was confirmed
	ended      atomic.Int64 // when its error arrived; 0: never
	refused    atomic.Int64 // when the overloaded server replied "try again"; 0: never
	received   []int        // status numbers; written only by the subscription's goroutine
	receivedAt []int64      // arrival time of each; same goroutine
	revoked    chan struct{}
}

// churnStatus records when a status was published and acknowledged.
type churnStatus struct{ sent, acked int64 }

func TestAccessChangesUnderLoad(t *testing.T) {
	for _, links := range []string{"close", "keep"} {
		t.Run("links: "+links, func(t *testing.T) {
			t.Parallel() // only with the other subtest
			runAccessChurn(t, links)
		})
	}
}

func runAccessChurn(t *testing.T, links string) {
	s := startStatuswire(t, "--config", writeConfig(t, `
links: `+links+`
limits { subscription_changes: 10000, categories: 100, connections_per_address: 1000, upgrades_per_address: 1000 }`))
	runAccessChurnOn(t, s, adminclient.New(connectAs(t, s, "operator"), admin.OperatorName))
}

// accessWriter changes memberships for the churn test. Add returns once the access is usable.
type accessWriter interface {
	Create(context.Context, admin.CreateRequest) (directory.Conversation, error)
	Add(context.Context, status.ConversationID, status.UserID) (directory.Conversation, error)
	Remove(context.Context, status.ConversationID, status.UserID) (directory.Conversation, error)
}

func runAccessChurnOn(t *testing.T, s *statuswire, client accessWriter) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	start := time.Now()
	now := func() int64 { return int64(time.Since(start)) }

	conversations := make([]status.ConversationID, churnConversations)
	for i := range conversations {
		conversations[i] = status.ConversationID(fmt.Sprintf("storm%d", i))
		if _, err := client.Create(ctx, admin.CreateRequest{ID: conversations[i], Owner: "owner"}); err != nil {
			t.Fatal(err)
		}
	}
	var all []*membership
	byUser := map[int][]*membership{}
	for u := range churnUsers {
		for i := range churnMembershipsPerUser {
			m := &membership{user: status.UserID(fmt.Sprintf("user%d", u)), conversation: conversations[(u*3+i*7)%churnConversations], member: true}
			from := now()
			if _, err := client.Add(ctx, m.conversation, m.user); err != nil {
				t.Fatal(err)
			}
			m.access, m.steady = []interval{{from: from}}, []interval{{from: now()}}
			all, byUser[u] = append(all, m), append(byUser[u], m)
		}
	}

	// The clients use nats.go over WebSocket. They resubscribe when a membership is restored.
	var (
		subsMu           sync.Mutex
		subs             []*churnSub
		unexpectedErrors atomic.Int64
		arrived          atomic.Int64 // statuses received by all clients
		stopping         atomic.Bool  // the server is being stopped
	)
	membershipChanged := sync.NewCond(&sync.Mutex{}) // signaled after each membership change
	stopped := false
	var clients sync.WaitGroup
	tokens := make([]string, churnUsers)
	for u := range tokens {
		tokens[u] = s.run(t, "token", "--user", fmt.Sprintf("user%d", u))
	}
	for b := range churnClients {
		token := tokens[b%churnUsers]
		// nats.go passes a subscription error to the error handler without the subscription, so
		// look it up by subject. Each client has one subscription per subject.
		var bySubject sync.Map // subject → *churnSub
		nc, err := nats.Connect(s.WS, nats.Token(token), nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit),
			nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
				if err != nil && !stopping.Load() {
					t.Errorf("a client was disconnected: %v", err)
				}
			}),
			nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
				_, subject, _ := strings.Cut(err.Error(), `Subscription to "`)
				subject, _, _ = strings.Cut(subject, `"`)
				if sub, ok := bySubject.Load(subject); ok && errors.Is(err, nats.ErrPermissionViolation) {
					sub := sub.(*churnSub)
					switch {
					case strings.Contains(err.Error(), "has ended") && sub.ended.CompareAndSwap(0, now()),
						strings.Contains(err.Error(), "try again") && sub.refused.CompareAndSwap(0, now()):
						close(sub.revoked)
						return
					}
				}
				if unexpectedErrors.Add(1) < 10 {
					t.Errorf("unexpected error: %v", err)
				}
			}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(nc.Close)
		for i, m := range byUser[b%churnUsers] {
			subject := "status." + string(m.conversation) + ".engine"
			if i%2 == 1 {
				subject = "status." + string(m.conversation) + ".*"
			}
			subscribe := func() (*churnSub, *nats.Subscription, error) {
				sub := &churnSub{membership: m, sentAt: now(), revoked: make(chan struct{})}
				bySubject.Store(subject, sub)
				handle, err := nc.Subscribe(subject, func(msg *nats.Msg) {
					var st struct {
						Metadata struct{ N int } `json:"metadata"`
					}
					if err := json.Unmarshal(msg.Data, &st); err != nil {
						t.Error(err)
					}
					arrived.Add(1)
					sub.received, sub.receivedAt = append(sub.received, st.Metadata.N), append(sub.receivedAt, now())
				})
				if err != nil {
					return nil, nil, err
				}
				if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
					return nil, nil, err
				}
				sub.ready = now()
				m.mu.Lock()
				m.subs = append(m.subs, sub)
				m.mu.Unlock()
				subsMu.Lock()
				subs = append(subs, sub)
				subsMu.Unlock()
				return sub, handle, nil
			}
			sub, handle, err := subscribe()
			if err != nil {
				t.Fatal(err)
			}
			clients.Go(func() {
				for {
					select {
					case <-sub.revoked:
						// nats.go keeps a subscription that the server has ended. Drain
						// delivers the earlier messages and removes it.
						_ = handle.Drain()
					case <-ctx.Done():
						return
					}
					membershipChanged.L.Lock()
					for !stopped && !m.isMember() {
						membershipChanged.Wait()
					}
					done := stopped
					membershipChanged.L.Unlock()
					if done {
						return
					}
					if sub, handle, err = subscribe(); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
	}

	// Publish statuses, numbered per conversation.
	log := map[status.ConversationID][]churnStatus{}
	traffic, endTraffic := context.WithCancel(ctx)
	var publishers sync.WaitGroup
	var logMu sync.Mutex
	js := serviceJetStream(t, s)
	for _, c := range conversations {
		publishers.Go(func() {
			tick := time.NewTicker(time.Second / churnStatusesPerSecond)
			defer tick.Stop()
			for n := 0; ; n++ {
				published := churnStatus{sent: now()}
				if _, err := js.Publish("status."+string(c)+".engine", fmt.Appendf(nil, `{"text":"storm","metadata":{"n":%d}}`, n)); err != nil {
					t.Error(err)
					return
				}
				published.acked = now()
				logMu.Lock()
				log[c] = append(log[c], published)
				logMu.Unlock()
				select {
				case <-tick.C:
				case <-traffic.Done():
					return
				}
			}
		})
	}

	// Change the memberships.
	rng := rand.New(rand.NewPCG(1, 2))
	churnStart := time.Now()
	changes := make(chan *membership)
	var changers sync.WaitGroup
	for range 32 { // each worker waits for its change to take effect
		changers.Go(func() {
			for m := range changes {
				if err := m.toggle(ctx, client, now); err != nil {
					t.Error(err)
				}
				membershipChanged.L.Lock()
				membershipChanged.Broadcast()
				membershipChanged.L.Unlock()
				m.waitSettled(ctx)
			}
		})
	}
	changeCount := 0
	for tick := time.NewTicker(time.Second / churnChangesPerSecond); changeCount < churnTotalChanges && ctx.Err() == nil; <-tick.C {
		m := all[rng.IntN(len(all))]
		for tries := 0; !m.tryClaim() && tries < 1000; tries++ {
			m = all[rng.IntN(len(all))]
		}
		changes <- m
		changeCount++
	}
	close(changes)
	changers.Wait()
	took := time.Since(churnStart)
	time.Sleep(maxAccessLag) // leaves time for any late delivery
	endTraffic()
	publishers.Wait()
	membershipChanged.L.Lock()
	stopped = true
	membershipChanged.Broadcast()
	membershipChanged.L.Unlock()
	for last := int64(-1); last != arrived.Load(); time.Sleep(time.Second) { // wait for in-flight statuses
		last = arrived.Load()
	}
	cancel()
	clients.Wait()
	subsMu.Lock()
	defer subsMu.Unlock()
	stopping.Store(true)
	s.Stop() // closes all connections, so received no longer changes
	checkChurn(t, subs, log, changeCount, took)
}

// checkChurn checks that every delivery was allowed and that none is missing. A status that was
// acknowledged before a removal was requested must arrive before the subscription ends.
func checkChurn(t *testing.T, subs []*churnSub, log map[status.ConversationID][]churnStatus, changeCount int, took time.Duration) {
	delivered, due, ends, outside, lost, excused, misordered, refused := 0, 0, 0, 0, 0, 0, 0, 0
	var slowest, early int64
	waits := findSlowDeliveries(subs, log)
	for _, sub := range subs {
		m, ended := sub.membership, sub.ended.Load()
		statuses := log[m.conversation]
		delivered += len(sub.received)
		if !slices.IsSorted(sub.received) || len(slices.Compact(slices.Clone(sub.received))) != len(sub.received) {
			misordered++
		}
		for i, n := range sub.received {
			st, at := statuses[n], sub.receivedAt[i]
			// The allowed lag applies at both ends: a status that is in flight when access
			// begins may be delivered too.
			within := slices.IndexFunc(m.access, func(a interval) bool {
				return a.from <= at && waits.allowsLag(st.acked, a.from) && (a.to == 0 || waits.allowsLag(a.to, at))
			})
			if within >= 0 {
				early = max(early, m.access[within].from-st.acked)
			} else {
				outside++
				t.Logf("outside access: %s got status %d of %s, sent at %v, acknowledged %v later, received at %v; access was %v, SUB confirmed at %v", m.user, n, m.conversation,
					time.Duration(st.sent), time.Duration(st.acked-st.sent), time.Duration(at), m.access, time.Duration(sub.ready))
			}
		}
		if at := sub.refused.Load(); at != 0 {
			refused++
			if delay := waits.longest(sub.sentAt, at); delay < int64(maxAccessLag) || len(sub.received) > 0 {
				t.Errorf("%s got 'try again' for %s after %v, while deliveries took %v, and received %d statuses", m.user, m.conversation,
					time.Duration(at-sub.sentAt), time.Duration(delay), len(sub.received))
			}
			continue
		}
		// Check only the period of certain access in which the SUB took effect.
		for _, a := range m.steady {
			if sub.ready < a.from || a.to != 0 && sub.ready >= a.to {
				continue
			}
			if ended != 0 && (a.to == 0 || ended < a.to) {
				t.Errorf("%s lost %s while a member", m.user, m.conversation)
			}
			for n, st := range statuses {
				if st.sent <= sub.ready || a.to != 0 && st.acked >= a.to {
					continue
				}
				due++
				if slices.Contains(sub.received, n) {
					continue
				}
				// The server waits at most accessDrainTimeout before it ends the subscription.
				if delay := waits.longest(st.sent, ended); a.to != 0 && delay > int64(accessDrainTimeout) && st.acked+delay >= a.to {
					excused++
					continue
				}
				lost++
				t.Logf("lost: %s got no status %d of %s, acknowledged %v after its SUB and %v before the removal (0: none)", m.user, n, m.conversation,
					time.Duration(st.acked-sub.ready), time.Duration(max(0, a.to-st.acked)))
			}
			if a.to != 0 && ended == 0 {
				t.Errorf("%s was not notified that access to %s ended", m.user, m.conversation)
			}
			if a.to != 0 && ended != 0 {
				ends++
				slowest = max(slowest, ended-a.to)
				if !waits.allowsLag(a.to, ended) {
					t.Errorf("ending a subscription took %v, while deliveries took %v", time.Duration(ended-a.to), time.Duration(waits.longest(a.to, ended)))
				}
			}
		}
	}
	t.Logf("%d changes in %v (%.0f/s); %d subscriptions, %d told to retry, %d ended, slowest end %v after the removal request; %d deliveries, %d required, %d excused by slow delivery (longest %v); earliest acknowledged %v before the add request",
		changeCount, took.Round(time.Millisecond), float64(changeCount)/took.Seconds(), len(subs), refused, ends, time.Duration(slowest).Round(time.Millisecond), delivered, due, excused,
		time.Duration(waits.longest(0, math.MaxInt64)).Round(time.Millisecond), time.Duration(early).Round(100*time.Microsecond))
	if outside > 0 || lost > 0 || misordered > 0 {
		t.Errorf("%d deliveries without recent access, %d lost during access, %d subscriptions with reordering or duplicates", outside, lost, misordered)
	}
	if refused > len(subs)/20 {
		t.Errorf("%d of %d subscriptions were told to retry", refused, len(subs))
	}
	if changeCount < churnTotalChanges {
		t.Errorf("only %d changes were made", changeCount)
	}
}

// slowDeliveries are the slow deliveries to clients that had access throughout. They show when
// the machine was overloaded.
type slowDeliveries []interval

func findSlowDeliveries(subs []*churnSub, log map[status.ConversationID][]churnStatus) (w slowDeliveries) {
	for _, sub := range subs {
		for i, n := range sub.received {
			delivery := interval{log[sub.membership.conversation][n].sent, sub.receivedAt[i]}
			if delivery.to-delivery.from > int64(accessDrainTimeout)/2 &&
				slices.ContainsFunc(sub.membership.steady, func(a interval) bool { return a.from <= delivery.from && (a.to == 0 || delivery.to < a.to) }) {
				w = append(w, delivery)
			}
		}
	}
	return w
}

// longest returns the longest delivery that overlaps the time range.
func (w slowDeliveries) longest(from, to int64) (longest int64) {
	for _, delivery := range w {
		if delivery.from < to && delivery.to > from {
			longest = max(longest, delivery.to-delivery.from)
		}
	}
	return longest
}

// allowsLag reports whether a change at time from may take effect as late as time to.
func (w slowDeliveries) allowsLag(from, to int64) bool {
	lag := to - from
	return lag <= int64(maxAccessLag) || lag <= min(int64(maxAccessLagUnderLoad), int64(maxAccessLag)+accessHops*w.longest(from, to))
}

func (m *membership) isMember() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.member
}

// tryClaim reserves the membership for a change, unless it is still in its cooldown.
func (m *membership) tryClaim() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.changed) < accessCooldown {
		return false
	}
	m.changed = time.Now().Add(time.Hour) // until waitSettled resets it
	return true
}

// toggle grants or removes the access, and records the times.
func (m *membership) toggle(ctx context.Context, client accessWriter, now func() int64) error {
	before := now()
	var err error
	if m.isMember() {
		m.mu.Lock()
		m.member = false
		m.steady[len(m.steady)-1].to = before
		m.mu.Unlock()
		_, err = client.Remove(ctx, m.conversation, m.user)
		m.mu.Lock()
		m.access[len(m.access)-1].to = now()
	} else {
		_, err = client.Add(ctx, m.conversation, m.user)
		m.mu.Lock()
		m.member = true
		m.access = append(m.access, interval{from: before})
		m.steady = append(m.steady, interval{from: now()})
	}
	m.mu.Unlock()
	return err
}

// waitSettled waits until each of the user's clients has seen the change. Otherwise a
// subscription that has not ended yet could continue when access is restored.
func (m *membership) waitSettled(ctx context.Context) {
	for ctx.Err() == nil && !m.isSettled() {
		time.Sleep(5 * time.Millisecond)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changed = time.Now()
}

func (m *membership) isSettled() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.subs = slices.DeleteFunc(m.subs, func(sub *churnSub) bool { return sub.ended.Load() != 0 || sub.refused.Load() != 0 })
	if m.member {
		return len(m.subs) == churnClients/churnUsers
	}
	return len(m.subs) == 0
}
