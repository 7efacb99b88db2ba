package app

import (
	"cmp"
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/buildinfo"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/status"
)

// startFleet serves the administrative requests of other nodes, and samples this node's traffic.
func (a *App) startFleet() *clusteradmin.Fleet {
	self := node{a.gateway, a, a.explainEvidence()}
	fleet := clusteradmin.New(a.peers, self)
	var tasks lifecycle.Group
	tasks.Go(func() {
		fleet.SampleTraffic(tasks.Done(), func() (clusteradmin.Counters, int) { return self.counters(), a.metrics.OpenConnections() })
	})
	a.steps.add("stop sampling the traffic", func(context.Context) error {
		tasks.Stop()
		return nil
	})
	return fleet
}

// Report implements clusteradmin.Node.
func (n node) Report() clusteradmin.Report {
	build := buildinfo.Read()
	return clusteradmin.Report{
		State: n.State(), Counters: n.counters(), Usage: n.app.engine.Usage(),
		Build: cmp.Or(build.Commit[:min(len(build.Commit), 12)], build.Version),
	}
}

func (n node) counters() clusteradmin.Counters {
	published := n.app.intake.Stats()
	counters := clusteradmin.Counters{Statuses: published.Forwarded, Totals: n.app.metrics.Totals()}
	for _, count := range published.Refused {
		counters.Rejected += count
	}
	return counters
}

// observeLatency measures a live delivery from the time at which the stream stored the status.
// Filtered subscriptions are left out, because conflation delays statuses on purpose.
func (a *App) observeLatency(m *fanout.Message, receivers int) {
	if m.Replayed || m.Filtered() || receivers <= 0 {
		return
	}
	var stored time.Time
	if stored.UnmarshalText(m.Header.Value(status.HeaderTimeStamp)) == nil {
		a.metrics.DeliveryTook(time.Since(stored))
	}
}

// readRuns executes an administrator's read-only run request.
func (a *App) readRuns(ctx context.Context, c status.ConversationID, request []byte) ([]byte, error) {
	reply, refusal := a.runs.Inspect(ctx, c, request)
	if refusal != nil {
		return nil, refusal
	}
	return reply, nil
}

func (a *App) deleteRun(ctx context.Context, c status.ConversationID, run string) ([]byte, error) {
	reply, refusal := a.runs.DeleteRun(ctx, c, run)
	if refusal != nil {
		return nil, refusal
	}
	return reply, nil
}

func (a *App) endRun(ctx context.Context, c status.ConversationID, request []byte) ([]byte, error) {
	reply, refusal := a.runs.End(ctx, c, request)
	if refusal != nil {
		return nil, refusal
	}
	return reply, nil
}
