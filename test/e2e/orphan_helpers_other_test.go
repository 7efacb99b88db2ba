//go:build !linux

package e2e

import "os/exec"

// killOnTestExit is a no-op on platforms without a parent-death signal.
func killOnTestExit(*exec.Cmd) {}
