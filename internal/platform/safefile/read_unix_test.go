//go:build unix

package safefile_test

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// Startup must not block waiting for a pipe's writer.
func TestReadSecretFileRejectsNamedPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := safefile.ReadSecretFile(path); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("error %v, want one that says not a regular file", err)
	}
}
