package subprocess

import "golang.org/x/sys/unix"

// adoptOrphans makes this process the parent of descendants that lose theirs. The first process
// of a container may never reap them, and their group would seem alive for the whole grace period.
func adoptOrphans() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // a failure only costs that time
}
