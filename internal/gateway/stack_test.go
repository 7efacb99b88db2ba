//go:build integration

package gateway_test

import (
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Without care, a 16 KiB stack dominates an idle socket's memory. The expected size is 4 KiB,
// or 8 KiB with the race detector's larger frames.
func TestIdleSocketStackIsSmall(t *testing.T) {
	const sockets, maxStackBytes = 300, 9 << 10
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	before := stackBytes()
	for range sockets {
		r.login("alice").sub("status.c1.engine", "1")
	}
	perSocket := func() int { return int(stackBytes()-before) / sockets }
	testkit.Eventually(t, "the stacks are small", func() bool { return perSocket() <= maxStackBytes })
	t.Logf("%d bytes each", perSocket())
}

// stackBytes returns the total size of all goroutine stacks after shrinking them. Each garbage
// collection at most halves a stack.
func stackBytes() uint64 {
	for range 4 {
		runtime.GC()
	}
	s := []metrics.Sample{{Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}
