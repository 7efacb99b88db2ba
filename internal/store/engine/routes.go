package engine

import (
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/cluster/routeprobe"
	"github.com/statuswire/statuswire/status"
)

// Routes returns the IDs of the server's route connections. A reconnected route gets a new ID.
// The list is empty while no other node is connected.
func (e *Engine) Routes() (ids []uint64) {
	for _, r := range routesOf(e.running()) {
		ids = append(ids, r.Rid)
	}
	return ids
}

// Linked returns the nodes that the server has a route to, with the time of each node's latest
// connection.
func (e *Engine) Linked() map[string]time.Time { return connectedNodes(e.running()) }

func connectedNodes(srv *server.Server) map[string]time.Time {
	nodes := map[string]time.Time{}
	for _, r := range routesOf(srv) {
		if node := status.SafeToken(r.RemoteName); r.Start.After(nodes[node]) {
			nodes[node] = r.Start
		}
	}
	return nodes
}

func routesOf(srv *server.Server) []*server.RouteInfo {
	if srv != nil && srv.NumRoutes() > 0 {
		if report, err := srv.Routez(nil); err == nil {
			return slices.DeleteFunc(report.Routes, func(r *server.RouteInfo) bool { return r.RemoteName == routeprobe.GossipName })
		}
	}
	return nil
}
