//go:build unix && !linux

package subprocess

// adoptOrphans is not needed here, because init reaps them.
func adoptOrphans() {}
