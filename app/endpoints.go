package app

import "github.com/statuswire/statuswire/internal/platform/endpoints"

// EndpointsFile is the name of the file in DataDir that says where a running
// server listens.
const EndpointsFile = endpoints.File

// Endpoints are the addresses of a running server.
type Endpoints = endpoints.Addresses

// Endpoints returns the addresses; they are known once Start has returned.
func (a *App) Endpoints() Endpoints {
	host := endpoints.Reachable(a.httpAddr)
	e := Endpoints{HTTP: "http://" + host, WS: "ws://" + host, NATS: a.engine.ClientURL()}
	if a.opts.TLS.Enabled() {
		e.HTTP, e.WS = "https://"+host, "wss://"+host
	}
	switch {
	case a.metricsAddr != nil:
		e.Metrics = "http://" + endpoints.Reachable(a.metricsAddr) + "/metrics"
	case a.opts.Metrics == MetricsOnHTTP:
		e.Metrics = e.HTTP + "/metrics"
	}
	return e
}
