//go:build compat

package compat

import (
	"os/exec"
	"testing"
)

func TestInitUpdatesTheLibrariesOfARelease(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "59c6670", func(t *testing.T, r *release) {
		dir := t.TempDir()
		for _, args := range [][]string{
			{r.Binary(t), "init", "--libraries", "updated"},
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
	})
}
