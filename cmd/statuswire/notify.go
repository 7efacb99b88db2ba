package main

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// notify reports a state to the service manager, if there is one (sd_notify).
func notify(log *slog.Logger, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		log.Warn("cannot notify the service manager", "socket", os.Getenv("NOTIFY_SOCKET"), "error", err)
	}
}

// notifyWhenReady sends READY=1 once ready returns nil: a cluster node that has started may still
// be catching up. Nothing is sent after stop has returned.
func notifyWhenReady(ctx context.Context, log *slog.Logger, ready func() error) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		for ready() != nil {
			if !pause.For(ctx.Done(), 100*time.Millisecond) {
				return
			}
		}
		notify(log, daemon.SdNotifyReady)
	})
	return func() {
		cancel()
		waiting.Wait()
	}
}
