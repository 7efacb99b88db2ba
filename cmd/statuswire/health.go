package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
)

type healthCommand struct {
	dataFlag
	Config  string        `env:"STATUSWIRE_CONFIG" placeholder:"FILE" help:"Statuswire configuration file, read for the address if the data directory does not have it."`
	HTTP    string        `name:"http" placeholder:"ADDR" help:"Check this address instead of the server of the data directory."`
	Live    bool          `help:"Check liveness (/healthz) instead of readiness (/readyz)."`
	Timeout time.Duration `default:"3s" placeholder:"3s" help:"Time to wait for the response. Default: ${default}."`
}

// healthTarget is a way to reach the HTTP listener.
type healthTarget struct {
	address    string
	tls, proxy bool
}

// Run succeeds if the server is ready or, with --live, alive.
func (c *healthCommand) Run(ctx context.Context, std streams) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	target, err := c.target()
	if err != nil {
		return err
	}
	path := "/readyz"
	want := "ready"
	if c.Live {
		path = "/healthz"
		want = "ok"
	}
	var first error
	// The server may have been started with a configuration that this command cannot see.
	for _, t := range []healthTarget{
		target, {target.address, target.tls, !target.proxy}, {target.address, !target.tls, target.proxy}, {target.address, !target.tls, !target.proxy},
	} {
		code, body, err := t.get(ctx, path)
		switch {
		case err != nil:
			first = cmp.Or(first, err)
		case code == http.StatusOK && body == want:
			_, err = fmt.Fprintln(std.out, body)
			return err
		case code == http.StatusServiceUnavailable:
			return errors.New(cmp.Or(printable(body), "not ready"))
		default:
			first = cmp.Or(first, fmt.Errorf("unexpected response with status %d", code))
		}
	}
	return fmt.Errorf("no healthy server at %s: %w", target.address, first)
}

// target finds the server. It trusts endpoints.json only while the data directory is locked:
// a killed server leaves the file behind, and another may have taken its port.
func (c *healthCommand) target() (healthTarget, error) {
	if c.HTTP != "" {
		if err := config.CheckAddress(c.HTTP); err != nil {
			return healthTarget{}, &usageError{fmt.Sprintf("--http: %v", err)}
		}
		return healthTarget{address: c.HTTP}, nil
	}
	address := getenv("STATUSWIRE_HTTP")
	held, err := datalock.IsLocked(c.Data)
	neverUsed := errors.Is(err, fs.ErrNotExist)
	stopped := !held && err == nil
	onlyDataGiven := c.Data != app.DefaultDataDir && address == "" && c.Config == ""
	if stopped || (neverUsed && onlyDataGiven) {
		return healthTarget{}, fmt.Errorf("no server is running with data directory %s", c.Data)
	}
	if e, err := readEndpoints(c.Data); err == nil && !neverUsed {
		scheme, address, _ := strings.Cut(e.HTTP, "://")
		return healthTarget{address, scheme == "https", e.ProxyProtocol}, nil
	}
	if held && !c.Live { // the configured address may be another server's
		return healthTarget{}, fmt.Errorf("the server with data directory %s is starting or stopping", c.Data)
	}
	opts, err := config.LoadStatuswire(c.Config)
	if err != nil && address == "" {
		return healthTarget{}, err
	}
	return healthTarget{address: cmp.Or(address, opts.HTTP, app.DefaultHTTP), tls: opts.TLS.Enabled()}, nil
}

// get requests path. The dialer treats a wildcard address as the local machine.
func (t healthTarget) get(ctx context.Context, path string) (code int, body string, err error) {
	transport := &http.Transport{
		DisableKeepAlives: true,
		// The certificate is for the public name, and the request contains nothing secret.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return apiclient.Dial(ctx, t.address, t.proxy)
		},
	}
	url := "http://localhost"
	if t.tls {
		url = "https://localhost"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+path, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 4096))
	return response.StatusCode, strings.TrimSpace(string(text)), err
}
