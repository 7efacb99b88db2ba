// Command allocs counts Statuswire's own allocations per status, from a NATS publisher to a
// WebSocket, and fails above the target. It runs the server in its own process with a memory
// profile that records every allocation. That is slow, and the count includes periodic work
// such as presence, which therefore weighs more with many sockets. See docs/how-to/run-benchmarks.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"runtime"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/bench"
	"github.com/statuswire/statuswire/config"
)

const target = 2

// settings let all sockets connect from one address at once.
const settings = "limits { connections_per_address: 1000000, upgrades: 1000000, upgrades_per_address: 1000000 }"

func main() { bench.Main("allocs", run) }

func run(ctx context.Context, args []string) (err error) {
	flags := flag.NewFlagSet("allocs", flag.ContinueOnError)
	sockets := flags.Int("sockets", 100, "number of sockets, each with its own conversation")
	statuses := flags.Int("statuses", 20_000, "number of statuses in each measurement")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *sockets < 1 || *statuses < 1 {
		return errors.New("-sockets and -statuses must be at least 1")
	}
	opts, err := config.Parse("settings", []byte(settings))
	if err != nil {
		return err
	}
	if opts.DataDir, err = os.MkdirTemp("", "statuswire-allocs"); err != nil {
		return err
	}
	defer os.RemoveAll(opts.DataDir)
	opts.HTTP, opts.Metrics, opts.Engine.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	opts.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	server, err := app.New(opts)
	if err != nil {
		return err
	}
	if err := server.Start(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Stop(context.WithoutCancel(ctx))) }()
	l := newLoad()
	defer l.close()
	if err := l.connect(ctx, server.Endpoints(), opts.DataDir, *sockets); err != nil {
		return err
	}
	runtime.MemProfileRate = 1
	defer func() { runtime.MemProfileRate = 0 }()
	for _, kind := range statusKinds {
		if err := measure(ctx, l, kind, *statuses); err != nil {
			return err
		}
	}
	return nil
}

func measure(ctx context.Context, l *load, f statusKind, statuses int) error {
	if err := l.publish(ctx, f, max(5*len(l.subjects), 5000)); err != nil { // fills caches and buffers
		return err
	}
	before := takeProfile()
	if err := l.publish(ctx, f, statuses); err != nil {
		return err
	}
	perStatus := takeProfile().report(os.Stdout, f.name, before, statuses)
	if perStatus > target {
		return fmt.Errorf("%s: %.2f allocations per status, the target is at most %d", f.name, perStatus, target)
	}
	return nil
}
