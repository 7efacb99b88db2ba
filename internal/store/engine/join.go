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
	// A server that waits for the others looks for them after callAfter, and then every
	// callEvery.
	firstProbeDelay = 500 * time.Millisecond
	probeInterval   = 2 * time.Second
	// placeTimeout is how long the others may take to give a new server its streams. It
	// took 5 s.
	replicaAssignTimeout = 20 * time.Second
)

// Waits says for what Start waits, most often in a cluster: "servers: b (connection
// refused); 1 of 3 reachable, 2 needed". It is "" when not waiting, or just begun.
func (e *Engine) Waits() string {
	if text := e.waitingFor.Load(); text != nil {
		return *text
	}
	return ""
}

// waitFor has Waits say it, and the log when it is something new.
func (e *Engine) setWaitingFor(what string) {
	if before := e.waitingFor.Swap(&what); what != "" && (before == nil || *before != what) {
		e.logger.Warn("not ready yet", "waiting_for", what)
	}
}

// join makes the streams and, in a cluster, waits until this server has what it is to
// hold of them: one that has lost its folder is given all anew. first is true when the
// folder does not come from a cluster.
func (e *Engine) join(ctx context.Context, srv *server.Server, firstStart bool) error {
	if !e.conf.Clustered() {
		return e.createStreams(ctx)
	}
	defer e.setWaitingFor("")
	probeCtx, stopProbing := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { // ends with looking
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

// Missing asks the other servers of the cluster whether they are there, which takes up to
// two seconds, and says who is not: "b (connection refused), c (no answer); 1 of 3 reachable,
// 2 needed". It is "" when all are, and without a cluster. enough: the others do without.
func (e *Engine) Missing(ctx context.Context) (description string, hasQuorum bool) {
	srv := e.running()
	if srv == nil || !e.conf.Clustered() {
		return "", true
	}
	return e.missing(ctx, srv, false)
}

// awaitName waits while another server of the cluster has the name of this one: to the others
// both would be one, whose vote and whose copies they count on.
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

// missing is Missing, in the words of the first start if it is that.
func (e *Engine) missing(ctx context.Context, srv *server.Server, firstStart bool) (string, bool) {
	prober := routeprobe.Prober{ID: srv.ID(), Name: srv.Name(), Cluster: srv.ClusterName(), TLS: e.conf.Server.Cluster.TLSConfig}
	return routeprobe.Summarize(prober.Probe(ctx, e.conf.Server.Routes), e.conf.IsDataNode(), firstStart)
}

// lookForOthers says who is missing.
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

// catchUp returns when this server has its copy of each stream, or has given up waiting for one.
// It then serves from the other nodes, and Copies says what it lacks.
func (e *Engine) catchUp(ctx context.Context, srv *server.Server) error {
	all, startedAt := e.streams(), time.Now()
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
