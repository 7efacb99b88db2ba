// Package memory tunes the Go runtime: it keeps the process within the available memory, gives
// the heap headroom under load, and returns unused memory to the operating system.
package memory

import (
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// memoryLimitRatio is the fraction of available memory used as the Go memory limit. The rest is
// for non-heap memory and the kernel's socket buffers.
const memoryLimitRatio = 0.75

// SetLimit sets the Go memory limit from the container's or the machine's memory, unless
// GOMEMLIMIT is set. nats-server caches the stream blocks it has read until a collection
// (2.15.2, server/elastic), so without a limit, reading a long history would grow the process
// with the stream.
func SetLimit(logger *slog.Logger) {
	_, err := memlimit.Set(
		memlimit.WithRatio(memoryLimitRatio),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)),
	)
	if err != nil {
		logger.Warn("cannot determine this machine's memory: set GOMEMLIMIT", "error", err)
	}
}
