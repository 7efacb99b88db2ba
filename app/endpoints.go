package app

import (
	"encoding/json"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// EndpointsFile is the file in DataDir that lists the addresses of a running server.
const EndpointsFile = "endpoints.json"

// Endpoints are the addresses of a running server. With Options.NoPorts, any may be empty.
type Endpoints struct {
	HTTP string `json:"http"` // http://127.0.0.1:8080; https:// with TLS
	WS   string `json:"ws"`   // ws://127.0.0.1:8080; wss:// with TLS
	NATS string `json:"nats"` // nats://127.0.0.1:4222

	Metrics string `json:"metrics,omitempty"` // http://127.0.0.1:9464/metrics; "" if disabled
	Admin   string `json:"admin,omitempty"`   // http://127.0.0.1:8081, without /v1/admin; "" if disabled

	// ProxyProtocol is true if a connection from this machine to HTTP needs a PROXY header.
	ProxyProtocol bool `json:"proxy_protocol,omitempty"`
}

// Endpoints returns the addresses; they are known once Start has returned.
func (a *App) Endpoints() Endpoints {
	e := Endpoints{NATS: a.engine.ClientURL()}
	if a.httpAddr != nil {
		host := dialableAddr(a.httpAddr)
		e.HTTP = "http://" + host
		e.WS = "ws://" + host
		if a.opts.TLS.Enabled() {
			e.HTTP = "https://" + host
			e.WS = "wss://" + host
		}
		if local, err := netip.ParseAddrPort(host); err == nil {
			e.ProxyProtocol = a.opts.ProxyProtocol && a.isTrustedProxy(local.Addr())
		}
	}
	e.Admin = a.adminURL(e.HTTP)
	switch {
	case a.metricsAddr != nil:
		e.Metrics = "http://" + dialableAddr(a.metricsAddr) + "/metrics"
	case a.opts.Metrics == MetricsOnHTTP && e.HTTP != "":
		e.Metrics = e.HTTP + "/metrics"
	}
	return e
}

// Write writes EndpointsFile in dir atomically, so that a reader never sees part of it.
func (e Endpoints) Write(dir string) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return safefile.Write(filepath.Join(dir, EndpointsFile), append(line, '\n'))
}

// removeEndpoints removes EndpointsFile if it exists.
func removeEndpoints(dir string) error {
	err := os.Remove(filepath.Join(dir, EndpointsFile))
	if os.IsNotExist(err) {
		return nil
	}
	return err
}

// dialableAddr replaces a wildcard IP address with the loopback address.
func dialableAddr(addr net.Addr) string {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return addr.String()
	}
	local := *tcp
	local.IP = net.IPv4(127, 0, 0, 1)
	return local.String()
}

// advertisedAddr returns the address at which other machines can reach addr.
func advertisedAddr(addr net.Addr) string {
	host, port, err := net.SplitHostPort(addr.String())
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsUnspecified() {
		return addr.String()
	}
	name, err := os.Hostname()
	if err != nil {
		return addr.String()
	}
	return net.JoinHostPort(name, port)
}
