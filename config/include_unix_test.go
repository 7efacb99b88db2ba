//go:build unix

package config_test

import (
	"os"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/config"
)

// Reading a pipe would block forever.
func TestIncludeRejectsNonRegularFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := syscall.Mkfifo("pipe.conf", 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/dev/zero", "zero.conf"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"pipe.conf", "zero.conf"} {
		write(t, "statuswire.conf", "\ninclude "+name)
		_, err := config.Load(config.Files{}, nil)
		wantErrorContaining(`FILE:2: included file "`+name+`" is not a regular file`)(t, "statuswire.conf", err)
	}
}
