// Package allocs counts Statuswire's own allocations per status, from a NATS publisher to a
// WebSocket. Unlike package bench, it runs the server in this process, with a memory profile
// that records every allocation. That is slow, and the count includes periodic work such as
// presence, which therefore weighs more with many sockets.
package allocs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/config"
)

// target is the most allocations per status that Run accepts.
const target = 2

// settings let all sockets connect from one address at once.
const settings = "limits { connections_per_address: 1000000, upgrades: 1000000, upgrades_per_address: 1000000 }"

// Run prints the allocations per status to w, and fails if they exceed the target.
func Run(ctx context.Context, w io.Writer, sockets, statuses int) (err error) {
	if sockets < 1 || statuses < 1 {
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
	opts.HTTP = "127.0.0.1:0"
	opts.Metrics = "127.0.0.1:0"
	opts.Engine.Listen = "127.0.0.1:0"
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
	if err := l.connect(ctx, server.Endpoints(), opts.DataDir, sockets); err != nil {
		return err
	}
	runtime.MemProfileRate = 1
	defer func() { runtime.MemProfileRate = 0 }()
	for _, kind := range statusKinds {
		if err := measure(ctx, w, l, kind, statuses); err != nil {
			return err
		}
	}
	return nil
}

func measure(ctx context.Context, w io.Writer, l *load, kind statusKind, statuses int) error {
	if err := l.publish(ctx, kind, max(5*len(l.subjects), 5000)); err != nil { // fills caches and buffers
		return err
	}
	before := takeProfile()
	if err := l.publish(ctx, kind, statuses); err != nil {
		return err
	}
	perStatus := takeProfile().report(w, kind.name, before, statuses)
	if perStatus > target {
		return fmt.Errorf("%s: %.2f allocations per status, the target is at most %d", kind.name, perStatus, target)
	}
	return nil
}
