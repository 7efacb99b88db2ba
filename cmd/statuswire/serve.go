package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/memory"
	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/powercut"
	natsstreams "github.com/statuswire/statuswire/internal/store/streams"
)

type serveCommand struct {
	fileFlags
	dataFlag
	logFlags
	Keys        string `env:"STATUSWIRE_KEYS" placeholder:"DIR" help:"Directory with existing keys, which is never written. Default: keys in the data directory, created at the first start."`
	HTTP        string `name:"http" env:"STATUSWIRE_HTTP" placeholder:"ADDR" help:"Listen address for clients, the page and health checks; port 0 picks a free port. Default: the http setting (127.0.0.1:8080)."`
	AdminHTTP   string `name:"admin-http" env:"STATUSWIRE_ADMIN_HTTP" placeholder:"ADDR" help:"Listen address for the admin HTTP API; http shares the --http address, and none disables the API. Default: the admin_http setting (127.0.0.1:8081)."`
	NATSListen  string `name:"nats-listen" env:"STATUSWIRE_NATS_LISTEN" placeholder:"ADDR" help:"Listen address for services and the nats CLI; port 0 picks a free port. Default: listen in nats.conf (127.0.0.1:4222)."`
	AllowShrink bool   `env:"STATUSWIRE_ALLOW_SHRINK" help:"Allow lowered retention limits to delete stored statuses. Without this flag the server refuses to start in that case."`
	Demo        bool   `env:"STATUSWIRE_DEMO" help:"Create a demo conversation and serve its users' tokens to the page. Requires a loopback address."`
}

// Run serves until SIGINT, SIGTERM or SIGHUP, then closes everything in order. A second
// signal ends the process at once.
func (c *serveCommand) Run(ctx context.Context, std streams) error {
	// The reader of stdout or stderr may exit (`serve | head`, a restarting log collector).
	// Ignoring SIGPIPE loses the output instead of killing the server. Other commands keep the
	// default behavior, like any filter.
	signal.Ignore(syscall.SIGPIPE)
	if c.LogFormat == logJSON && stdoutSharesLog(std) {
		std.out = io.Discard
	}
	opts, err := c.options()
	if err != nil {
		return err
	}
	opts.Logger = c.logger(std.err)
	a, err := c.newApp(opts)
	if err != nil {
		return err
	}
	ctx, stopSignals := signalContext(ctx)
	defer stopSignals()
	go memory.TuneGC(ctx)          // exits when ctx is done
	go memory.ReleaseWhenIdle(ctx) // exits when ctx is done
	switch err := a.Start(ctx); {
	case errors.Is(err, app.ErrStopped):
		notify(opts.Logger, daemon.SdNotifyStopping)
		fmt.Fprintln(std.out, "stopped before it was ready")
		return nil
	case err != nil:
		return withStartHint(err)
	}
	memory.ReleaseAfterStart()
	if err := c.announce(std.out, a.Endpoints()); err != nil {
		opts.Logger.Warn("stdout is closed", "error", err)
	}
	e := a.Endpoints()
	if c.LogFormat == logJSON { // stdout may be unread or discarded
		opts.Logger.Info("ready", "http", e.HTTP, "nats", e.NATS, "admin", e.Admin, "version", version().Version)
	}
	stopWaiting := notifyWhenReady(ctx, opts.Logger, a.Ready)
	var fatalErr error
	select {
	case <-ctx.Done():
	case <-a.Dead():
		fatalErr = fmt.Errorf("exiting after an unrecoverable failure; restart the server: %w", a.Alive())
		opts.Logger.Error(fatalErr.Error())
	}
	stopSignals() // the next signal has its usual effect
	stopWaiting()
	notify(opts.Logger, daemon.SdNotifyStopping)
	return errors.Join(fatalErr, stop(a, opts, std))
}

// newApp holds the lock while it changes the data directory. App.Start takes it again.
func (c *serveCommand) newApp(opts app.Options) (*app.App, error) {
	if err := datadir.Check(opts.DataDir); err != nil { // before the lock file is created
		return nil, err
	}
	unlock, err := datalock.Lock(opts.DataDir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	powercut.RemoveEndpoints(filepath.Join(opts.DataDir, app.EndpointsFile))
	if err := keys.SetLocation(opts.DataDir, c.Keys); err != nil {
		return nil, err
	}
	memory.SetLimit(opts.Logger)
	return app.New(opts)
}

// withStartHint adds advice to the most common startup errors. nats-server reports an address
// in use only as text.
func withStartHint(err error) error {
	if errors.As(err, new(*natsstreams.ShrinkError)) {
		return fmt.Errorf("%w: raise the limits, or add --allow-shrink to drop them", err)
	}
	if strings.Contains(err.Error(), "address already in use") {
		return fmt.Errorf("%w: stop the process that uses it, or choose another address with --http, --admin-http, --nats-listen or the metrics setting", err)
	}
	return err
}

// options loads the configuration files and applies the command-line overrides.
func (c *serveCommand) options() (app.Options, error) {
	addresses := map[string]string{"--http": c.HTTP, "--nats-listen": c.NATSListen}
	if c.AdminHTTP != app.AdminOnHTTP && c.AdminHTTP != app.AdminNone {
		addresses["--admin-http"] = c.AdminHTTP
	}
	for flag, addr := range addresses {
		if err := config.CheckAddress(addr); addr != "" && err != nil {
			if name := "STATUSWIRE_" + strings.ToUpper(strings.ReplaceAll(flag[2:], "-", "_")); getenv(name) == addr {
				flag = name
			}
			return app.Options{}, &usageError{fmt.Sprintf("%s: %v", flag, err)}
		}
	}
	opts, err := config.Load(c.files(), nil) // Start logs the warnings
	if err != nil {
		return app.Options{}, err
	}
	opts.DataDir = c.Data
	opts.Demo = c.Demo
	if c.HTTP != "" {
		opts.HTTP = c.HTTP
	}
	if c.AdminHTTP != "" {
		opts.AdminHTTP = c.AdminHTTP
	}
	opts.Engine.Listen = c.NATSListen
	opts.Engine.AllowShrink = c.AllowShrink
	return opts, c.checkDemo(opts)
}

// checkDemo rejects a demo that would be reachable from other hosts, or whose users could not
// log in.
func (c *serveCommand) checkDemo(opts app.Options) error {
	switch {
	case !c.Demo:
		return nil
	case !app.IsLoopback(opts.HTTP):
		return &usageError{fmt.Sprintf("--demo serves tokens without authentication, so it needs a loopback address: "+
			"http is %s; use --http 127.0.0.1:8080 or remove --demo", opts.HTTP)}
	case len(opts.Token.Issuers) > 0:
		return &usageError{"--demo signs tokens with the development secret, which the token block disables: " +
			"remove the block or --demo"}
	}
	return nil
}

// stop shuts the server down within a deadline. Two steps may each use the full drain timeout,
// and the rest are quick. The default total is 22 s, within the 30 s grace period of
// Kubernetes.
func stop(a *app.App, opts app.Options, std streams) error {
	fmt.Fprintln(std.out, "stopping; send the signal again to exit immediately")
	drain := opts.DrainTimeout
	if drain == 0 {
		drain = app.DefaultDrainTimeout
	}
	if err := stopWithin(2*drain+max(opts.Gateway.CloseSpread, 2*time.Second), a.Stop); err != nil {
		return fmt.Errorf("the shutdown was not clean: %w", err)
	}
	return nil
}

// cleanupTime is the end of a shutdown's limit, in which the steps that have timed out report their losses.
const cleanupTime = 500 * time.Millisecond

// stopWithin returns at the limit even if stop does not, so the process must exit afterwards.
func stopWithin(limit time.Duration, stop func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit-cleanupTime)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- stop(ctx) }()
	select {
	case err := <-result:
		return err
	case <-time.After(limit):
		return fmt.Errorf("it did not finish within %v", limit)
	}
}
