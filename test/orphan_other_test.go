//go:build e2e && !linux

package test

import "os/exec"

// endWithTests does nothing where the kernel does not do it.
func killOnTestExit(*exec.Cmd) {}
