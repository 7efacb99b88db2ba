//go:build integration

package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A subscription above the server's limit must fail. Otherwise it would only get its statuses
// from periodic checks, up to 30 s late.
func TestSubscriptionLimitRejectsOnlyExcess(t *testing.T) {
	t.Parallel()
	log := &logtest.Log{}
	r := newFixtureWithConfig(t, fanout.Options{MaxSubscriptions: 40, CheckEvery: never, Logger: slog.New(slog.NewTextHandler(log, nil))}, shippedLimit, lowLimit)
	all, subs, err := r.subscribeUntilRejected(100)
	if !errors.Is(err, fanout.ErrUpstreamLimit) {
		t.Fatalf("%d subscriptions succeeded, then got %v", len(all), err)
	}
	if len(all) < 25 || len(all) > 39 {
		t.Fatalf("%d subscriptions succeeded with a limit of 40", len(all))
	}
	for range 5 {
		for _, queue := range []string{"", "q"} {
			if _, err := r.fanout.Subscribe(t.Context(), "presence.c1", queue, "1", newCollector()); !errors.Is(err, fanout.ErrUpstreamLimit) {
				t.Errorf("presence, in group %q: %v", queue, err)
			}
		}
	}
	for i, c := range all {
		r.store("c1", fmt.Sprintf("cat%d", i), "live")
		c.waitFor(t, 1)
	}
	if st := r.fanout.Stats(); st.Topics != len(all) || st.Limit != 40 || st.Upstream != 40-8 || // reservedSubscriptions
		st.Mended != 0 {
		t.Errorf("%+v", st)
	}
	// Subscribing to an existing topic needs no capacity.
	if _, err := r.fanout.Subscribe(t.Context(), "status.c1.cat0", "", "2", newCollector()); err != nil {
		t.Error(err)
	}
	// Each alarm is logged once, not for every rejection.
	if n, full := log.Count("close to the limit"), log.Count("subscription limit reached"); n != 1 || full != 1 {
		t.Errorf("got %d warnings near the limit and %d at the limit, want 1 each", n, full)
	}
	// Capacity is available as soon as one topic closes. The alarm is re-armed only after many
	// have closed.
	r.fanout.Unsubscribe(subs[5])
	if _, err := r.fanout.Subscribe(t.Context(), "presence.c1", "", "1", newCollector()); err != nil {
		t.Errorf("after one unsubscribe: %v", err)
	}
	if n := log.Count("close to the limit"); n != 1 {
		t.Errorf("got %d alarms, want 1", n)
	}
	for _, s := range subs[6:] {
		r.fanout.Unsubscribe(s)
	}
	if _, _, err := r.subscribeUntilRejected(100); !errors.Is(err, fanout.ErrUpstreamLimit) {
		t.Error(err)
	}
	if n := log.Count("close to the limit"); n != 2 {
		t.Errorf("got %d alarms, want 2", n)
	}
}

// If the server's limit is lower than the configured one, subscriptions that it rejects must
// end instead of staying silent.
func TestServerRejectionEndsSubscriptionWithReason(t *testing.T) {
	t.Parallel()
	r := newFixtureWithConfig(t, fanout.Options{CheckEvery: never}, shippedLimit, lowLimit)
	const wanted = 120
	all, errs := make([]*collector, wanted), make([]error, wanted)
	var wg sync.WaitGroup
	for i := range wanted {
		all[i] = newCollector()
		wg.Go(func() {
			queue := []string{"", "q"}[i%2]
			_, errs[i] = r.fanout.Subscribe(t.Context(), fmt.Sprintf("status.c1.cat%d", i), queue, "1", all[i])
		})
	}
	wg.Wait()
	refused, ended := 0, 0
	for i, c := range all {
		if errs[i] != nil {
			refused++
			continue
		}
		r.store("c1", fmt.Sprintf("cat%d", i), "live")
		c.wait(t, fmt.Sprintf("the status of %d, or its end", i), func(c *collector) bool { return len(c.seqs) == 1 || len(c.ended) == 1 })
		if len(c.ended) > 0 {
			ended++
			if c.ended[0] != "statuses cannot be delivered just now: subscribe again" {
				t.Errorf("the reason is %q", c.ended[0])
			}
		}
	}
	if n := wanted - refused - ended; n < 54 || n >= 64 {
		t.Errorf("%d were refused, %d have ended, %d are live", refused, ended, n)
	}
	if n := r.fanout.Stats().Topics; n != wanted-refused-ended {
		t.Errorf("%d topics are open", n)
	}
}

func TestRejectionLookupIsRetried(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		failing int32
		found   bool
		asked   int32
	}{
		{"lookup eventually succeeds", 2, true, 3},
		{"lookup keeps failing", 100, false, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			var calls atomic.Int32
			r := newFixtureWithConfig(t, fanout.Options{
				CheckEvery: never, RepairAttempts: 3, RetryWait: time.Millisecond,
				Interest: func(uint64) ([]fanout.Interest, error) {
					if calls.Add(1) <= c.failing {
						return nil, errors.New("not just now")
					}
					return nil, nil // the server has no subscriptions
				},
			})
			existing := newCollector()
			r.subscribe("status.c1.engine", "", existing)
			if _, err := r.live.SubscribeSync("ingest.c1.engine"); err != nil { // not permitted, so the server rejects it
				t.Fatal(err)
			}
			r.flush()
			testkit.Eventually(t, "the expected number of lookups", func() bool { return calls.Load() == c.asked })
			if c.found {
				existing.wait(t, "the end", func(c *collector) bool { return len(c.ended) == 1 })
				return
			}
			r.store("c1", "engine", "live")
			existing.waitFor(t, 1)
			if n := calls.Load(); n != c.asked {
				t.Errorf("got %d lookups", n)
			}
		})
	}
}

func TestSubscribeFailsWithoutUpstreamPermission(t *testing.T) {
	t.Parallel()
	const permission = `subscribe: { allow: ["status.*.*", "presence.*", "_INBOX_fanout.>"`
	r := newFixtureWithConfig(t, fanout.Options{CheckEvery: never}, permission, strings.Replace(permission, `"presence.*", `, "", 1))
	for _, queue := range []string{"", "q"} {
		for range 2 { // a repeated attempt fails too
			if _, err := r.fanout.Subscribe(t.Context(), "presence.c1", queue, "1", newCollector()); !errors.Is(err, nats.ErrPermissionViolation) {
				t.Errorf("in group %q: %v", queue, err)
			}
		}
	}
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "live")
	c.waitFor(t, 1)
	if n := r.fanout.Stats().Topics; n != 1 {
		t.Errorf("%d topics are open, want 1", n)
	}
}

// A successful Subscribe must receive the following statuses, even if the connection drops
// during the call.
func TestReconnectDuringSubscribeLosesNoStatuses(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	stop := make(chan struct{})
	var reconnects sync.WaitGroup
	reconnects.Go(func() {
		for range 20 {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
				_ = r.live.ForceReconnect()
			}
		}
	})
	var all []*collector
	var subjects []string
	for i := range 30 {
		c := newCollector()
		subject := fmt.Sprintf("status.c1.cat%d", i)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		if _, err := r.fanout.Subscribe(ctx, subject, "", "1", c); err == nil {
			all, subjects = append(all, c), append(subjects, subject)
		}
		cancel()
	}
	close(stop)
	reconnects.Wait()
	if len(all) == 0 {
		t.Fatal("no subscription succeeded")
	}
	r.flush()
	for i, c := range all {
		r.store("c1", strings.TrimPrefix(subjects[i], "status.c1."), "live")
		c.wait(t, "the status, or the end", func(c *collector) bool { return len(c.seqs) >= 1 || len(c.ended) == 1 })
	}
}
