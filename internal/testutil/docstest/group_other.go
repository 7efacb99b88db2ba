//go:build !unix

package docstest

import "os/exec"

func setProcessGroup(*exec.Cmd) {}

// KillProcessGroup kills only the script, because this platform has no process groups.
func KillProcessGroup(cmd *exec.Cmd) { _ = cmd.Process.Kill() }
