//go:build integration

package fanout_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
)

func TestSettleDeliversAcknowledgedStatuses(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"status.c1.engine", "status.c1.*"} {
		t.Run(subject, func(t *testing.T) {
			r := newFixture(t, fanout.Options{})
			c := newCollector()
			s := r.subscribe(subject, "", c)
			var others sync.WaitGroup // background load for the shards
			ctx, cancel := context.WithCancel(t.Context())
			for i := range 4 {
				others.Go(func() {
					for ctx.Err() == nil {
						_, _ = r.ingest.RequestWithContext(ctx, fmt.Sprintf("ingest.other%d.engine", i), []byte(`{"text":"x"}`))
					}
				})
				r.subscribe(fmt.Sprintf("status.other%d.engine", i), "", newCollector())
			}
			for i := range 200 {
				r.store("c1", "engine", fmt.Sprint(i))
				r.waitDelivered(s)
				if got := len(c.sequences()); got != i+1 {
					t.Fatalf("%d of %d statuses", got, i+1)
				}
			}
			cancel()
			others.Wait()
		})
	}
}
