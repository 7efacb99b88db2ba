package app

import (
	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// gatewayFigures returns the statistics of client sessions and callout connections.
func gatewayFigures(g *gateway.Gateway, l *calloutconn.Dialer) metrics.GatewayStats {
	s := g.Stats()
	http := g.Connections().Usage()
	links := l.Stats()
	return metrics.GatewayStats{
		Credentials: s.Credentials, IdleGrants: s.IdleGrants, IdleBytes: s.IdleBytes, Links: links.Opened, LinksKept: links.Kept,
		SlowCloses: s.SlowCloses, Shed: s.Shed, Sheltered: s.Sheltered, Resumed: s.Resumed,
		HTTPConnections: http.Used, HTTPConnectionsLimit: http.Limit, HTTPWaits: g.Connections().Waits(),
	}
}

// fanoutFigures returns the statistics of the fan-out's topics.
func fanoutFigures(f *fanout.Fanout) metrics.FanoutStats {
	s := f.Stats()
	return metrics.FanoutStats{
		Topics: s.Topics, Upstream: s.Upstream, Limit: s.Limit, CatchingUp: s.CatchingUp,
		Doubles: s.Doubles, Mended: s.Mended, Replayed: s.Replayed, Failed: s.Failed,
		Kept: s.Kept, TailStatuses: s.Tail.Statuses, TailBytes: s.Tail.Bytes, Hits: s.Hits, Misses: s.Misses, Recalled: s.Recalled,
	}
}

// calloutFigures converts the decision counts of the callout, or of the observer of an external
// callout.
func calloutFigures(s authcallout.Stats) metrics.CalloutStats {
	denied := make(map[string]uint64, len(s.Denied))
	// The alert StatuswireLoginsFailing needs an initial zero to see the first failures.
	for _, cause := range []authcallout.Cause{
		authcallout.CauseIdentity, authcallout.CauseDirectory, authcallout.CauseTimeout, authcallout.CauseQueueFull, authcallout.CauseInternal,
	} {
		denied[string(cause)] = 0
	}
	for cause, n := range s.Denied {
		denied[string(cause)] = n
	}
	return metrics.CalloutStats{Granted: s.Granted, Denied: denied, Foreign: s.Foreign, Queued: s.Queued}
}

// auditFigures returns the statistics of the audit recorder.
func auditFigures(r *audit.Recorder) metrics.AuditStats {
	s := r.Stats()
	return metrics.AuditStats{
		Recorded: s.Recorded, Lost: s.Lost, Overflowed: s.Overflowed, Records: s.Records, Retries: s.Retries, Open: s.Open,
		Acts: metrics.ActionStats(s.Acts),
	}
}

// edgeFigures returns the statistics of client requests, keyed by endpoint name.
func edgeFigures(e *edge.Service) map[string]metrics.EndpointStats {
	all := map[string]metrics.EndpointStats{}
	for name, s := range e.Stats() {
		all[name] = metrics.EndpointStats{Answered: s.Answered, Refused: s.Refused, DurationTotal: s.DurationTotal}
	}
	return all
}

// checkpointFigures returns the statistics of the checkpoint store and its writer.
func checkpointFigures(m *checkpoint.Store, w *checkpoint.Keeper) metrics.CheckpointStats {
	s := m.Stats()
	k := w.Stats()
	return metrics.CheckpointStats{
		Keys: s.Keys, Away: s.Away, Bytes: s.Bytes, Forgotten: s.Forgotten, Refused: s.Refused,
		Written: k.Written, WrittenBytes: k.Bytes, WriteFailures: k.Failures,
	}
}

// serverFigures returns the statistics of the embedded NATS server.
func serverFigures(e *engine.Engine) (metrics.ServerStats, error) {
	s, err := e.Stats()
	if err != nil {
		return metrics.ServerStats{}, err
	}
	out := metrics.ServerStats{
		Connections: s.Connections, TotalConnections: s.TotalConnections, Subscriptions: s.Subscriptions,
		InMsgs: s.InMsgs, OutMsgs: s.OutMsgs, InBytes: s.InBytes, OutBytes: s.OutBytes,
		SlowConsumers: s.SlowConsumers, MemoryBytes: s.MemoryBytes,
		StoreBytes: s.StoreBytes, StoreMemoryBytes: s.StoreMemoryBytes, APIRequests: s.APIRequests, APIErrors: s.APIErrors,
	}
	for _, st := range s.Streams {
		out.Streams = append(out.Streams, metrics.StreamStats(st))
	}
	return out, nil
}
