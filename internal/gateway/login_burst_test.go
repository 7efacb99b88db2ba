//go:build integration

package gateway_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
)

func TestLoginBurstIsQueuedAndSucceeds(t *testing.T) {
	t.Parallel()
	const logins = 100
	r := newFixture(t, gateway.Options{MaxVerdicts: 4})
	var mu sync.Mutex
	inFlight, peak := 0, 0
	r.callout.set(func(c *fakeCallout) {
		c.onDecide = func() func() {
			mu.Lock()
			inFlight++
			peak = max(peak, inFlight)
			mu.Unlock()
			return func() { mu.Lock(); inFlight--; mu.Unlock() }
		}
	})
	clients := make([]*testClient, logins)
	for i := range clients {
		clients[i] = r.dial()
		clients[i].send(fmt.Sprintf(`CONNECT {"auth_token":"user%d"}`, i), "PING")
	}
	for _, b := range clients {
		b.expect("PONG")
	}
	mu.Lock()
	defer mu.Unlock()
	if peak > 4 {
		t.Fatalf("%d callouts at the same time", peak)
	}
}
