package peers

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
)

const (
	kindAddresses = "route-addresses"
	meshInterval  = time.Second

	// Thresholds, in consecutive rounds during which a route was missing.
	dialAfterRounds      = 2 // until then, nats-server may still be dialing
	warnAfterRounds      = 5
	addressRefreshRounds = 10
)

// Route is the route to another node, which consists of several connections.
type Route struct {
	IP       string // the other node's IP address
	Complete bool   // no connection is missing
}

// MeshServer is this node's NATS server.
type MeshServer interface {
	// Links returns the routes by node name.
	Links() map[string]Route
	// AddRoute makes the server connect to the node, provided that it is the node listening at
	// address.
	AddRoute(ctx context.Context, node, address string) error
}

// Mesh restores the routes that nats-server learned by gossip, such as those between
// edge nodes. nats-server dials them once after they fail. Its connect_retries setting would
// either give up during a long partition, or dial every node that ever left for as long as the
// process runs.
//
// It dials a node for exactly as long as a data node is in contact with it. Any other
// node restarts the gossip itself when it reconnects to its configured routes.
type Mesh struct {
	peers   *Peers
	server  MeshServer
	logger  *slog.Logger
	missing map[string]*outage // used only by repair

	tasks lifecycle.Group
}

type outage struct {
	rounds  int
	address string
	err     error // result of the last dial
}

// StartMesh returns a Mesh that runs until Stop is called.
func StartMesh(p *Peers, server MeshServer, logger *slog.Logger) *Mesh {
	m := &Mesh{peers: p, server: server, logger: logger}
	Handle(p, kindAddresses, m.addresses)
	m.tasks.Every(meshInterval, func() { m.repair(m.tasks.Context()) })
	return m
}

// Stop stops the Mesh and waits for its goroutine to exit.
func (m *Mesh) Stop(context.Context) error {
	m.tasks.Stop()
	return nil
}

// addresses returns the addresses that this node would gossip for the named nodes.
func (m *Mesh) addresses(_ context.Context, nodes []string) (map[string]string, error) {
	found := map[string]string{}
	routes := m.server.Links()
	for _, k := range m.peers.Others() {
		route, connected := routes[k.Name]
		host, port, err := net.SplitHostPort(k.Route)
		if err != nil || !connected || !slices.Contains(nodes, k.Name) {
			continue
		}
		if host == "" {
			host = route.IP
		}
		found[k.Name] = net.JoinHostPort(host, port)
	}
	return found, nil
}

func (m *Mesh) repair(ctx context.Context) {
	m.findMissing()
	m.findAddresses(ctx)
	var dials sync.WaitGroup
	for node, o := range m.missing {
		if o.rounds == warnAfterRounds {
			m.logger.Warn("no route to a running node; retrying until there is one", "node", node, "address", o.address, "error", o.err)
		}
		if o.address != "" {
			dials.Go(func() { o.err = m.server.AddRoute(ctx, node, o.address) })
		}
	}
	dials.Wait()
}

func (m *Mesh) findMissing() {
	missing := map[string]*outage{}
	routes := m.server.Links()
	for _, node := range m.peers.Reported() {
		o := m.missing[node]
		switch {
		case !routes[node].Complete:
			if o == nil {
				o = &outage{}
			}
			o.rounds++
			missing[node] = o
		case o != nil && o.rounds >= warnAfterRounds:
			m.logger.Info("the route to a node is restored", "node", node)
		}
	}
	m.missing = missing
}

func (m *Mesh) findAddresses(ctx context.Context) {
	var nodes []string
	for node, o := range m.missing {
		if o.rounds%addressRefreshRounds == dialAfterRounds {
			nodes = append(nodes, node)
		}
	}
	if len(nodes) == 0 {
		return
	}
	replies, _ := Request[map[string]string](ctx, m.peers, kindAddresses, nodes)
	for _, node := range nodes {
		var known []string
		for _, reply := range replies {
			if address := reply.Value[node]; address != "" {
				known = append(known, address)
			}
		}
		o := m.missing[node]
		if len(known) > 0 { // nodes may see it at different addresses
			o.address = known[o.rounds/addressRefreshRounds%len(known)]
		}
	}
}
