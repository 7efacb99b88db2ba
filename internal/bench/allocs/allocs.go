// Package allocs counts Statuswire's own allocations per status and per delta, from a NATS publisher
// to a WebSocket. Unlike package bench, it runs the server in this process, with a memory profile
// that records every allocation. That is slow, and the count includes periodic work such as
// presence, which therefore weighs more with many sockets.
//
// A server saves its runs on a timer, so a count would include any number of saves. Here the timer is
// off, and each count ends with one save, which stores exactly the counted deltas.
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
	"github.com/statuswire/statuswire/internal/runs"
)

// settings let all sockets connect from one address at once.
const settings = "limits { connections_per_address: 1000000, upgrades: 1000000, upgrades_per_address: 1000000 }"

// Run prints the allocations per status to w, and fails if they exceed a target.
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
	ctx, saves := runs.WithManualSaves(ctx)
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
	var missed error
	for _, kind := range statusKinds {
		used, err := measure(ctx, w, l, saves, kind, statuses)
		if err != nil {
			return err
		}
		missed = errors.Join(missed, kind.check(used))
	}
	return missed
}

func measure(ctx context.Context, w io.Writer, l *load, saves *runs.ManualSaves, kind statusKind, statuses int) (usage, error) {
	warmUp := max(5*len(l.conversations), 5000) // fills caches and buffers
	if kind.isDelta {
		warmUp = max(warmUp, statuses) // a run sizes the buffers for its text by its previous save
	}
	if err := l.publish(ctx, kind, warmUp); err != nil {
		return usage{}, err
	}
	if err := saves.Save(); err != nil { // so that the next save has only the counted deltas
		return usage{}, err
	}
	before := takeProfile()
	if err := l.publish(ctx, kind, statuses); err != nil {
		return usage{}, err
	}
	if err := saves.Save(); err != nil {
		return usage{}, err
	}
	return takeProfile().perStatus(before, statuses).report(w, kind.name), nil
}

// check returns an error if the allocations per status exceed the kind's target.
func (k statusKind) check(used usage) error {
	switch {
	case k.target.objects != 0 && used.objects > k.target.objects:
		return fmt.Errorf("%s: %.2f allocations, the target is at most %.0f", k.name, used.objects, k.target.objects)
	case k.target.bytes != 0 && used.bytes > k.target.bytes:
		return fmt.Errorf("%s: %.0f bytes, the target is at most %.0f", k.name, used.bytes, k.target.bytes)
	}
	return nil
}
