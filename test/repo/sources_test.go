//go:build integration

package repo_test

import (
	"io/fs"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestSourcesAreCompleteAndHaveNoIgnoredFile(t *testing.T) {
	t.Parallel()
	list := func(args ...string) []string {
		out, err := exec.Command("git", append([]string{"ls-files", "--cached"}, args...)...).Output()
		testkit.Must(t, err)
		return strings.Fields(string(out))
	}
	for _, name := range list("client/src", "python/src", "examples/assistant", ":!*.npmrc") {
		if _, err := fs.Stat(statuswire.Sources(), name); err != nil {
			t.Errorf("%s is not embedded: add it to sources.go", name)
		}
	}
	known := list("--others", "--exclude-standard")
	testkit.Must(t, fs.WalkDir(statuswire.Sources(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !slices.Contains(known, name) {
			t.Errorf("%s is embedded, but git ignores it", name)
		}
		return err
	}))
}
