package app

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/buildinfo"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

// startPeers starts node messaging. It must run before the components that use it. A single
// node needs no connection for it.
func (a *App) startPeers(ctx context.Context) (err error) {
	var nc *nats.Conn
	if a.engine.Clustered() {
		if nc, err = a.connect(natsconf.ComponentPeers, nats.NoEcho()); err != nil {
			return err
		}
	}
	self := peers.Node{
		Name:              a.engine.Node(),
		Version:           buildinfo.Read().WithCommit(),
		Stores:            a.engine.Stores(),
		Durable:           true,
		KnowsGeneratedIDs: true,
		Since:             time.Now().UTC(),
		Settings:          a.sharedSettings(),
	}
	self.Route = a.engine.RouteAddress()
	if a.peers, err = peers.New(nc, self, peers.Options{Connected: a.engine.Linked, Logger: a.log}); err != nil {
		return err
	}
	a.durable = durable.NewStreams(a.engine, a.peers)
	a.engine.AnswerPowerCut(a.peers)
	if err := a.steps.start(ctx, a.peers, "stop peer messaging"); err != nil {
		return err
	}
	if a.engine.Clustered() {
		a.steps.add("stop repairing routes", peers.StartMesh(a.peers, a.engine, a.log).Stop)
	}
	return nil
}

// sharedSettings returns digests of the settings that should be equal on all nodes, keyed by
// their names in statuswire.conf. An omitted setting has the digest of its default.
func (a *App) sharedSettings() map[string]string {
	o := a.opts
	limits := a.opts.Gateway.Limits.WithDefaults()
	limits.Connections = limit.Rule{} // depends on the machine
	var issuers []string
	for _, is := range o.Token.Issuers {
		issuers = append(issuers, is.Name, is.Audience, fmt.Sprint(is.Algorithms), is.UserClaim)
		if len(is.Audiences) > 0 || is.AudienceClaim != "" { // otherwise keep the digest of release 0.9
			issuers = append(append(issuers, is.AudienceClaim), is.Audiences...)
		}
	}
	var receivers []string
	for _, r := range o.Webhooks {
		receivers = append(receivers, r.String())
	}
	slices.Sort(receivers)
	retention := a.engine.Retention()
	retention.MaxPerSubject = cmp.Or(retention.MaxPerSubject, 10_000) // keeps the digest of release 0.9's default
	return peers.Digests(map[string]any{
		"limits":         digestibleLimits(limits),
		"token":          issuers,
		"directory":      o.Directory.Answers(),
		"retention":      retention,
		"grant_lifetime": o.Callout.GrantLifetime,
		"callout":        o.ExternalCallout,
		"webhooks":       receivers,
		"DIR/keys":       a.engine.CalloutIssuer(),
	})
}

// node exposes this node to cluster administration requests.
type node struct {
	*gateway.Gateway
	app      *App
	evidence gateway.Evidence
}

func (n node) Explain(ctx context.Context, q session.Question) (session.Explanation, error) {
	return n.Gateway.Explain(ctx, q, n.evidence)
}

// State implements clusteradmin.Node.
func (n node) State() clusteradmin.State {
	s := clusteradmin.State{Role: clusteradmin.RoleStream, Browsers: n.Stats().Sockets, ExternalNATS: n.app.externalNATSState()}
	if !n.app.engine.Stores() {
		s.Role = clusteradmin.RoleEdge
	}
	if err := n.app.readiness.Err(); err != nil {
		s.NotReady = err.Error()
	}
	return s
}
