//go:build e2e && !linux

package test

import "os/exec"

// killOnTestExit is a no-op on platforms without a parent-death signal.
func killOnTestExit(*exec.Cmd) {}
