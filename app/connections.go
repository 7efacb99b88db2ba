package app

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/descriptors"
)

// componentConns is the allowance for the components' in-process connections. They use no file
// descriptors, but nats-server counts them together with TCP connections.
const componentConns = 64

// descriptorBudget returns how the process divides its file descriptors.
func (o Options) descriptorBudget() descriptors.Budget {
	return descriptors.Allocate(cmp.Or(o.Descriptors, descriptors.Available()))
}

// applyDescriptorBudget sets the connection limits so that clients cannot use up the file
// descriptors that the streams need.
func (o *Options) applyDescriptorBudget() error {
	b := o.descriptorBudget()
	if b.Clients < 1 {
		return fmt.Errorf("the open file limit is %d, and the server itself needs %d: raise `ulimit -n` to %d or more",
			b.Available, b.Available-b.Clients, 1024)
	}
	o.Gateway.Limits.Connections.Value = o.maxConnections(b)
	o.Gateway.SpareConnections = b.Spare
	o.Engine.MaxClients = b.Services + componentConns + cmp.Or(o.Gateway.MaxVerdicts, gateway.DefaultOptions().MaxVerdicts)
	if o.Gateway.KeepLinks {
		o.Engine.MaxClients += o.Gateway.Limits.Connections.Value
	}
	return nil
}

// maxConnections returns the configured HTTP connection limit, capped by the descriptor budget.
func (o Options) maxConnections(b descriptors.Budget) int {
	if set := o.Gateway.Limits.Connections.Value; set > 0 {
		return min(set, b.Clients)
	}
	return b.Clients
}

// Report logs the effective limits on this machine and warns about settings that are valid but
// probably unintended. It has no other effect.
func (o Options) Report(log *slog.Logger) {
	b := o.descriptorBudget()
	log.Info("client connection limit", "limit", o.maxConnections(b),
		"descriptors", b.Available, "reserved", b.Available-b.Clients)
	if pair, err := certificate.Read(o.TLS.Files); o.TLS.Enabled() && err == nil {
		log.Info("certificate", "file", o.TLS.Cert, "names", pair.Names(), "ends", pair.Leaf.NotAfter)
		if problem := pair.Problem(time.Now()); problem != nil {
			log.Warn("TLS certificate is invalid or expires soon", "file", o.TLS.Cert, "error", problem)
		}
	}
	for _, err := range o.warnings() {
		log.Warn(err.Error())
	}
}

func (o Options) warnings() (all []error) {
	b := o.descriptorBudget()
	if set := o.Gateway.Limits.Connections.Value; set > b.Clients {
		all = append(all, fmt.Errorf("limits.connections is %d, but the open file limit of %d allows only %d client connections: raise `ulimit -n` to %d",
			set, b.Available, max(0, b.Clients), descriptors.Needed(set)))
	}
	if !IsLoopback(o.HTTP) && !o.TLS.Enabled() && len(o.Gateway.TrustedProxies) == 0 {
		all = append(all, errors.New("http is "+o.HTTP+", which is not a loopback address, and neither TLS nor a trusted proxy is configured: "+
			"tokens and statuses are sent unencrypted. Set a certificate in the tls block, or use a TLS proxy, list it in trusted_proxies and make http reachable only from it"))
	}
	if m := o.Metrics; m != "" && m != MetricsNone && m != MetricsOnHTTP && !IsLoopback(m) {
		all = append(all, errors.New("metrics is "+m+", which is not a loopback address: anyone who can reach it can read the metrics"))
	}
	if set := o.Gateway.MaxControlLineBytes; set > gateway.MaxLineBytes {
		all = append(all, fmt.Errorf("limits.control_line is %d bytes, but at most %d apply, because a client can fill that much memory before it logs in: lower it", set, gateway.MaxLineBytes))
	}
	all = append(all, o.adminWarnings()...)
	all = append(all, tracingWarnings()...)
	all = append(all, o.Directory.Warnings()...)
	all = append(all, o.categoryWarnings()...)
	return append(all, o.followingLimitWarnings()...)
}
