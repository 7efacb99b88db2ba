//go:build integration

package docs_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// repositoryFiles returns the files of the work tree that match the pathspecs and that git does not
// ignore. The names are relative to the repository's root.
func repositoryFiles(t *testing.T, pathspecs ...string) []string {
	t.Helper()
	list := func(flags ...string) []string {
		out, err := exec.Command("git", slices.Concat([]string{"-C", "..", "ls-files"}, flags, pathspecs)...).Output()
		testkit.Must(t, err)
		return strings.Fields(string(out))
	}
	deleted := list("--deleted")
	return slices.DeleteFunc(list("--cached", "--others", "--exclude-standard"), func(name string) bool { return slices.Contains(deleted, name) })
}
