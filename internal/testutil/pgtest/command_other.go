//go:build !unix

package pgtest

import (
	"os/exec"
	"path/filepath"
)

// command returns a command for one of PostgreSQL's programs.
func (s *Server) command(name string, args ...string) *exec.Cmd {
	return exec.Command(filepath.Join(s.bin, name), args...)
}
