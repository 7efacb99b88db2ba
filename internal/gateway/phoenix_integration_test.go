//go:build integration

package gateway_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestPhoenixFailedReplayTriggersRejoin(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{})
	r.store("c1", "tool", "one")
	r.reads.failReplays(errors.New("the stream is away"))
	s := r.connect("alice")
	s.join(`{"categories":["tool"],"last_event_id":"0"}`)
	s.expect(`["1","1","status:c1","phx_error",{}]`)
	r.reads.failReplays(nil)
	s.join(`{"categories":["tool"],"last_event_id":"0"}`)
	s.expectStatus("one")
}

func TestPhoenixRejoinOfAllChannelsFitsDefaultLimits(t *testing.T) {
	t.Parallel()
	r := newPhoenixFixture(t, gateway.Options{Limits: limit.DefaultOptions()})
	r.callout.set(func(c *fakeCallout) { c.grant = func(_ string, claims *jwt.UserClaims) { claims.Subs = 256 } })
	const channels = 100
	s := r.connect("alice")
	for _, request := range []string{`"phx_join",{}`, `"subscribe_categories",{"categories":["tool"]}`} {
		for i := range channels {
			r.members.set(status.ConversationID(fmt.Sprint("c", i)), "alice", true)
			s.send(`["1","2","status:c%d",%s]`, i, request)
		}
	}
	for range 3 * channels {
		if text := s.expect(); !strings.Contains(text, `"status":"ok"`) && !strings.Contains(text, "presence_state") {
			t.Fatal(text)
		}
	}
	s.send(`["1","1","status:more","phx_join",{}]`)
	s.expect("too many channels joined")
	r.store("c1", "tool", "one")
	s.expectStatus("one")
}

func TestPhoenixRateLimits(t *testing.T) {
	t.Parallel()
	var limits limit.Options
	limits.SubscriptionChanges.Value, limits.Operations.Value = 1, 500
	r := newPhoenixFixture(t, gateway.Options{Limits: limits})
	s := r.connect("alice")
	s.join(`{}`)
	testkit.Eventually(t, "a change is refused", func() bool {
		reply := s.push("subscribe_categories", `{"categories":["tool"]}`)
		s.push("unsubscribe_categories", `{"categories":["tool"]}`, `{"subscribed":[]}`)
		return strings.Contains(reply, `"reason":"rate_limited","code":"too_many_subscription_changes"`) && strings.Contains(reply, `"retry_after":`)
	})

	flood := r.connect("alice")
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		for wsutil.WriteClientText(flood.conn, []byte(`[null,"1","phoenix","heartbeat",{}]`)) == nil {
		}
	})
	defer flood.conn.Close()
	flood.expectClosed(ws.StatusPolicyViolation, "[too_many_operations]")
}
