package engine

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/cluster/routeprobe"
	"github.com/statuswire/statuswire/status"
)

// RouteAddress returns where other nodes connect to this one: the advertised address, or else
// ":port". It is "" without a cluster.
func (e *Engine) RouteAddress() string {
	srv := e.running()
	if srv == nil || srv.ClusterAddr() == nil {
		return ""
	}
	advertise := e.conf.Server.Cluster.Advertise
	host, port, err := net.SplitHostPort(advertise)
	if err != nil {
		host = strings.Trim(advertise, "[]")
	}
	if n, _ := strconv.Atoi(port); n <= 0 {
		port = strconv.Itoa(srv.ClusterAddr().Port)
	}
	return net.JoinHostPort(host, port)
}

// routePool returns the number of shared connections in a route, and the accounts that have one
// of their own.
func (e *Engine) routePool() (shared int, pinned []string) {
	o := e.conf.Server
	if o.Cluster.PoolSize < 0 {
		return 1, nil
	}
	pinned = slices.DeleteFunc(slices.Clone(o.Cluster.PinnedAccounts), func(name string) bool { return name == o.SystemAccount })
	return cmp.Or(o.Cluster.PoolSize, server.DEFAULT_ROUTE_POOL_SIZE), append(pinned, o.SystemAccount)
}

// Links implements peers.MeshServer.
func (e *Engine) Links() map[string]peers.Route {
	shared, pinned := e.routePool()
	routes := map[string]peers.Route{}
	connections := map[string]int{}
	for _, r := range routesOf(e.running()) {
		node := status.SafeToken(r.RemoteName)
		connections[node]++
		routes[node] = peers.Route{IP: r.IP, Complete: connections[node] >= shared+len(pinned)}
	}
	return routes
}

// AddRoute implements peers.MeshServer. It probes the address first, because nats-server logs an
// error for each failed dial, and endlessly redials an address that accepts and then closes the
// connection.
func (e *Engine) AddRoute(ctx context.Context, node, address string) error {
	srv := e.running()
	if srv == nil {
		return ErrNotRunning
	}
	cluster := e.conf.Server.Cluster
	prober := routeprobe.Prober{ID: srv.ID(), Cluster: srv.ClusterName(), TLS: cluster.TLSConfig}
	name, err := prober.NameAt(ctx, address)
	if err != nil {
		return err
	}
	if status.SafeToken(name) != node {
		return fmt.Errorf("the server at that address is %s", status.Quote(name))
	}
	listener := srv.ClusterAddr()
	if listener == nil {
		return ErrNotRunning
	}
	own := &url.URL{Host: listener.String(), User: url.UserPassword(cluster.Username, cluster.Password)}
	if listener.IP.IsUnspecified() {
		own.Host = net.JoinHostPort("127.0.0.1", strconv.Itoa(listener.Port))
	}
	_, pinned := e.routePool()
	return prober.Gossip(ctx, own, pinned, address)
}
