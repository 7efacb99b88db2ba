//go:build unix

package pgtest

import (
	"os/exec"
	"path/filepath"
	"syscall"
)

// command returns a command for one of PostgreSQL's programs that runs as the server's user.
func (s *Server) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, name), args...)
	cmd.Dir = "/"
	if s.user != nil {
		uid, gid := ids(s.tb, s.user)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	}
	return cmd
}
