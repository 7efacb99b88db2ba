package fanout_test

import (
	"fmt"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
)

const (
	shippedLimit = "max_subscriptions: 250000"
	lowLimit     = "max_subscriptions: 64" // the lowest allowed value
)

// subscribeUntilRejected subscribes to distinct categories of c1 until the fan-out returns an
// error or limit is reached.
func (r *fixture) subscribeUntilRejected(limit int) (all []*collector, subs []*fanout.Subscription, rejection error) {
	r.t.Helper()
	for i := range limit {
		c := newCollector()
		s, err := r.fanout.Subscribe(r.t.Context(), fmt.Sprintf("status.c1.cat%d", i), "", "1", c)
		if err != nil {
			return all, subs, err
		}
		all, subs = append(all, c), append(subs, s)
	}
	return all, subs, nil
}
