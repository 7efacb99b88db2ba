//go:build !linux && !darwin && !windows

package powercut

import "time"

// Without a boot id, every unclean stop counts as a power cut.
func bootID() string { return "" }

func bootTime() time.Time { return time.Time{} }

func fileID(string) string { return "" }
