//go:build compat

package compat

import (
	"os/exec"
	"testing"
)

func TestInitUpdatesTheLibrariesOfARelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, args := range [][]string{
		{latest.Binary(t), "init", "--libraries", "updated"},
		{currentBinary(t), "init", "--libraries", "updated"},
		{currentBinary(t), "init", "--libraries", "fresh"},
		{"git", "diff", "--no-index", "--stat", "--exit-code", "fresh", "updated"},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
}
