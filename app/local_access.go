package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/ops/natscli"
	"github.com/statuswire/statuswire/internal/ops/streamlist"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// startLocalAccess precedes the NATS server, so that operators can inspect a node that waits for its peers.
func (a *App) startLocalAccess(context.Context) error {
	if a.opts.Engine.NoListener {
		return nil
	}
	stop, err := a.engine.OpenLocalAccess(a.publishLocalAccess)
	if err != nil {
		return err
	}
	a.steps.add("close the port for local commands", func(context.Context) error {
		stop()
		return nil
	})
	return nil
}

// publishLocalAccess writes the files of local commands, at the start and for a renewed certificate.
func (a *App) publishLocalAccess(local engine.LocalAccess) error {
	if err := natscli.WriteAccess(a.opts.DataDir, local.ForwarderURL, local.TLSFirst, local.Identity); err != nil {
		return err
	}
	if local.ForwarderURL == "" && a.engine.ClientURL() == "" { // Start writes the contexts once it has an address
		return nil
	}
	return a.writeContexts()
}

func (a *App) localAccess() (natscli.Access, error) {
	return natscli.ReadAccess(a.opts.DataDir, a.engine.ClientURL())
}

func (a *App) writeContexts() error {
	access, err := a.localAccess()
	if err != nil {
		return err
	}
	apiPrefixes := map[string]string{}
	for _, name := range []string{"service", "system"} {
		if a.engine.LacksJetStream(name) {
			apiPrefixes[name] = streamlist.DeniedPrefix
		}
	}
	return natscli.WriteContexts(a.opts.DataDir, access, apiPrefixes)
}
