//go:build unix

package subprocess

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// IsBrokenPipe reports whether a write failed because the reader has gone.
func IsBrokenPipe(err error) bool { return errors.Is(err, syscall.EPIPE) }

// isDisplay reports whether file is a terminal, even one that has been closed.
func isDisplay(file *os.File) bool {
	if info, err := file.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	_, err := unix.IoctlGetTermios(int(file.Fd()), getModes)
	return err == nil || errors.Is(err, syscall.EIO)
}

// surviveBrokenPipe makes writes to a closed standard stream fail instead of ending the process.
// Unlike with signal.Ignore, children do not inherit that.
func surviveBrokenPipe() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// WhileStdoutIsRead returns a context that ends when the reader of standard output has gone, as
// head does, even if nothing more is written. Writes then fail with an error for IsBrokenPipe.
func WhileStdoutIsRead(ctx context.Context) (context.Context, context.CancelFunc) {
	surviveBrokenPipe()
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for range pause.Ticks(ctx.Done(), 250*time.Millisecond) {
			stdout := []unix.PollFd{{Fd: int32(unix.Stdout), Events: unix.POLLOUT}}
			if _, err := unix.Poll(stdout, 0); err == nil && stdout[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
				cancel()
			}
		}
	}()
	return ctx, cancel
}
