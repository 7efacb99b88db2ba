package app

import (
	"context"
	"net/http"

	"github.com/statuswire/statuswire/internal/ops/redirect"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// startRedirects makes a cluster node send its clients elsewhere while it cannot serve them.
func (a *App) startRedirects(context.Context) error {
	if !a.engine.Clustered() {
		return nil
	}
	storable := a.storageCheck(engine.StreamStatus)
	a.redirector = redirect.Start(redirect.Deps{
		Outage:           a.readiness.Outage,
		CanStore:         func() bool { return storable() == nil },
		IsAnotherServing: a.peers.IsAnotherServing,
		ClosePages:       a.gateway.Redirect,
		Services:         a.listServices,
		Disconnect:       a.engine.DisconnectClient,
		AbortLongPolls:   a.runs.AbortLongPolls,
		Logger:           a.log,
	})
	a.steps.add("stop redirecting clients", a.redirector.Stop)
	return nil
}

func (a *App) listServices() (all []redirect.Service) {
	for _, c := range a.engine.Services() {
		all = append(all, redirect.Service{ID: c.Cid, OpenedAt: c.Start, Published: c.InMsgs, Received: c.OutMsgs, Buffers: !engine.IsJavaScript(c)})
	}
	return all
}

// withRedirects ends kept-alive connections while the node cannot serve.
func (a *App) withRedirects(next http.Handler) http.Handler {
	if a.redirector == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.redirector.IsActive() && r.Header.Get("Upgrade") == "" {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}
