//go:build scenario

package scenario

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const fullDisk = "full disk"

var _ = faults.add(fullDisk, fault{lasting: true, begin: func(w *world, _ *rand.Rand, victim *node) func() {
	if victim.name == edgeName { // it stores nothing
		victim = w.nodes[0]
	}
	w.announce("fill the disk of "+victim.name, victim)
	filler := filepath.Join(victim.streamsDir(), "filler")
	w.shell("dd if=/dev/zero of='%s' bs=1M 2>&1 | grep 'No space left'", filler)
	return func() { testkit.Must(w.t, os.Remove(filler)) }
}})

func (n *node) streamsDir() string { return filepath.Join(n.dir, "data", "streams") }

// mountSmallDisk puts a node's streams on a file system of their own, if the plan fills one.
func (w *world) mountSmallDisk(n *node) {
	if !slices.ContainsFunc(w.plan.faults, func(f plannedFault) bool { return f.name == fullDisk }) {
		return
	}
	testkit.Must(w.t, os.MkdirAll(n.streamsDir(), 0o700))
	w.shell("mount -t tmpfs -o size=384m,mode=700 none '%s'", n.streamsDir()) // a restore needs 256 MiB
	w.t.Cleanup(func() { testkit.Must(w.t, syscall.Unmount(n.streamsDir(), syscall.MNT_DETACH)) })
}
