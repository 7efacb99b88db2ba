package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// env owns the temporary directory, processes and connections of one benchmark run. It is not
// safe for concurrent use.
type env struct {
	dir      string
	log      io.Writer // never nil
	cleanups []func()
}

// newEnv checks the options with validate and creates the directory. A nil log discards.
func newEnv(validate func() error, log io.Writer) (*env, error) {
	if err := validate(); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "statuswire-bench-")
	return &env{dir: dir, log: cmp.Or(log, io.Discard)}, err
}

// onStop registers a cleanup function.
func (e *env) onStop(cleanup func()) { e.cleanups = append(e.cleanups, cleanup) }

// stop runs the registered cleanup functions in reverse order, and forgets them.
func (e *env) stop() {
	for _, cleanup := range slices.Backward(e.cleanups) {
		cleanup()
	}
	e.cleanups = nil
}

// close calls stop and removes the directory. It adds a failure to *err.
func (e *env) close(err *error) {
	e.stop()
	*err = errors.Join(*err, os.RemoveAll(e.dir))
}

// start starts a process that runs until e is stopped at the latest.
func (e *env) start(name string, args ...string) (*process, error) {
	p, err := startProcess(e.log, name, args...)
	if err == nil {
		e.onStop(p.stop)
	}
	return p, err
}

func (e *env) logf(format string, args ...any) { fmt.Fprintf(e.log, format+"\n", args...) }

// sleep waits for d, or returns the error of ctx if that is done first.
func sleep(ctx context.Context, d time.Duration) error {
	pause.For(ctx.Done(), d)
	return ctx.Err()
}

// onTicks calls do count times, once per tick. Unlike loadtest.Schedule, it waits before the
// first call and skips the ticks that a slow call has missed.
func onTicks(ctx context.Context, interval time.Duration, count int, do func(i int) error) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for i := range count {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

// publishUntilDone calls publish for the subjects round-robin, rate times per second, until ctx
// is done. counts has the number of the next status of each subject. A rate of 0 publishes nothing.
func publishUntilDone(ctx context.Context, rate int, counts []int, publish func(subject, number int) error) error {
	if rate == 0 {
		return nil
	}
	return ignoreDone(ctx, loadtest.Schedule{Count: math.MaxInt, Rate: rate}.Run(ctx, func(i int, _ time.Time) error {
		subject := i % len(counts)
		counts[subject]++
		return publish(subject, counts[subject]-1)
	}))
}

// ignoreDone returns err, or nil if err only says that ctx is done.
func ignoreDone(ctx context.Context, err error) error {
	if errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

// These ports lie above those of the tests, and below those that the kernel assigns to other sockets.
const firstPort, portCount = 32_000, 768

var portsTried atomic.Int64

// freeAddress returns an unused loopback address, for a server whose address must be known before it
// starts.
func freeAddress() (_ string, err error) {
	for range portCount {
		address := fmt.Sprint("127.0.0.1:", firstPort+(os.Getpid()+int(portsTried.Add(1)))%portCount)
		var l net.Listener
		if l, err = net.Listen("tcp", address); err == nil {
			return address, l.Close()
		}
	}
	return "", err
}
