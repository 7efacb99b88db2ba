package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/cluster/routeprobe"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// A node that is waiting for its peers probes them after firstProbeDelay, and then every
	// probeInterval.
	firstProbeDelay = 500 * time.Millisecond
	probeInterval   = 2 * time.Second
	// replicaAssignTimeout is how long the cluster may take to assign streams to a new node.
	// About 5 s was measured.
	replicaAssignTimeout = 20 * time.Second
)

// Waits describes what Start is waiting for, as in "servers: b (connection refused); 1 of 3
// reachable, 2 needed". It returns "" if Start is not waiting, or has only just begun.
func (e *Engine) Waits() string {
	if text := e.waitingFor.Load(); text != nil {
		return *text
	}
	return ""
}

// setWaitingFor sets the result of Waits, and logs it if it changed.
func (e *Engine) setWaitingFor(what string) {
	if before := e.waitingFor.Swap(&what); what != "" && (before == nil || *before != what) {
		e.logger.Warn("not ready yet", "waiting_for", what)
	}
}

// join creates the streams and, in a cluster, waits until this node has its replicas. A node
// that lost its data directory receives them again in full. firstStart is true if the stored
// data does not come from a cluster.
func (e *Engine) join(ctx context.Context, srv *server.Server, firstStart bool) error {
	if !e.conf.Clustered() {
		return e.createStreams(ctx)
	}
	defer e.setWaitingFor("")
	probeCtx, stopProbing := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { // exits when probeCtx is canceled
		defer close(done)
		e.reportMissingPeers(probeCtx, srv, firstStart)
	}()
	err := e.createStreams(ctx)
	stopProbing()
	<-done
	if err != nil || !e.conf.IsDataNode() {
		return err
	}
	return e.catchUp(ctx, srv)
}

// Missing probes the other nodes, which takes up to two seconds, and describes the unreachable
// ones: "b (connection refused), c (no answer); 1 of 3 reachable, 2 needed". It returns "" if
// all are reachable or there is no cluster. hasQuorum reports whether the reachable nodes are a
// majority.
func (e *Engine) Missing(ctx context.Context) (description string, hasQuorum bool) {
	srv := e.running()
	if srv == nil || !e.conf.Clustered() {
		return "", true
	}
	return e.missing(ctx, srv, false)
}

// awaitUniqueName waits while another node of the cluster has this node's name. The other nodes
// would treat both as one, and rely on its votes and replicas.
func (e *Engine) awaitUniqueName(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.tasks.Context(), cancel)() // Stop does not wait for the other server
	o := e.conf.Server
	prober := routeprobe.Prober{Name: o.ServerName, Cluster: o.Cluster.Name, TLS: o.Cluster.TLSConfig}
	for {
		results := prober.Probe(ctx, o.Routes)
		i := slices.IndexFunc(results, func(a routeprobe.Result) bool { return a.DuplicateName })
		if i < 0 {
			return ctx.Err()
		}
		e.setWaitingFor(fmt.Sprintf("the node at %s to stop: %s", results[i].Host, results[i].Problem))
		if !pause.For(ctx.Done(), probeInterval) {
			return ctx.Err()
		}
	}
}

// missing implements Missing. With firstStart, the description notes that all nodes are needed.
func (e *Engine) missing(ctx context.Context, srv *server.Server, firstStart bool) (string, bool) {
	return routeprobe.Summarize(e.probe(ctx, srv), e.conf.IsDataNode(), firstStart)
}

func (e *Engine) probe(ctx context.Context, srv *server.Server) []routeprobe.Result {
	prober := routeprobe.Prober{ID: srv.ID(), Name: srv.Name(), Cluster: srv.ClusterName(), TLS: e.conf.Server.Cluster.TLSConfig}
	return prober.Probe(ctx, e.conf.Server.Routes)
}

// reportMissingPeers keeps Waits updated with the unreachable nodes until ctx ends.
func (e *Engine) reportMissingPeers(ctx context.Context, srv *server.Server, firstStart bool) {
	for wait := firstProbeDelay; pause.For(ctx.Done(), wait); wait = probeInterval {
		description, _ := e.missing(ctx, srv, firstStart)
		if ctx.Err() != nil {
			return
		}
		if description == "" {
			e.setWaitingFor("leader election")
			continue
		}
		e.setWaitingFor("servers: " + description)
	}
}

// catchUp waits until this node has a replica of each stream, or the wait times out. In that
// case it serves from the other nodes, and Copies reports what is missing.
func (e *Engine) catchUp(ctx context.Context, srv *server.Server) error {
	all := e.streams()
	startedAt := time.Now()
	unassigned, err := awaitReplicas(ctx, srv, all, replicaAssignTimeout, func(names []string) {
		if time.Since(startedAt) > probeInterval {
			e.setWaitingFor("stream replicas to catch up: " + strings.Join(names, ", "))
		}
	})
	if err != nil {
		return err
	}
	if len(unassigned) > 0 {
		return e.watchReplicas(ctx, all, 0)
	}
	return e.watchReplicas(ctx, all, replicaAssignTimeout)
}
