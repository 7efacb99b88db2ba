//go:build e2e && !unix

package test

import "os/exec"

func setProcessGroup(*exec.Cmd) {}

// end ends the script. What it has started is left: there are no groups of processes.
func killProcessGroup(cmd *exec.Cmd) { _ = cmd.Process.Kill() }
