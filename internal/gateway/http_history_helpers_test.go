package gateway_test

import (
	"context"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// newFixtureWithEdge returns a fixture with the real edge service behind the gateway.
func newFixtureWithEdge(t *testing.T, opts gateway.Options, historyOpts edge.HistoryOptions) *fixture {
	r := newFixture(t, opts)
	nc, err := r.engine.Connect(natsconf.ComponentEdge)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	historyOpts.MaxAge = 10 * time.Minute // the default truncates long replies on a busy machine
	e, err := edge.New(nc, r.engine.Node(), edge.Deps{Directory: r.members, History: history.NewReader(nc)}, edge.Options{History: historyOpts, Timeout: testkit.WaitLimit})
	testkit.Must(t, err)
	testkit.Must(t, e.Start(t.Context()))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
		defer cancel()
		testkit.Must(t, e.Stop(ctx))
	})
	return r
}
