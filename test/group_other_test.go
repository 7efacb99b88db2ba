//go:build e2e && !unix

package test

import "os/exec"

func setProcessGroup(*exec.Cmd) {}

// killProcessGroup kills only the script, because this platform has no process groups.
func killProcessGroup(cmd *exec.Cmd) { _ = cmd.Process.Kill() }
