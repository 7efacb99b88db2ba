//go:build compat

package compat

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// files returns the relative paths of the release's source tree.
func (r *release) files(t *testing.T) (names []string) {
	testkit.Must(t, fs.WalkDir(os.DirFS(r.Source(t)), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return names
}

// documentedCode returns the release's examples and the code blocks of its manual that have one of
// the extensions, by path. A block's path is PAGE/NUMBER/block.EXTENSION.
func (r *release) documentedCode(t *testing.T, extensions ...string) map[string]string {
	code := map[string]string{}
	for _, name := range r.files(t) {
		if page, ok := strings.CutSuffix(name, ".md"); ok {
			for i, block := range docstest.Blocks(r.file(t, name)) {
				if slices.Contains(extensions, "."+block.Language) {
					code[fmt.Sprintf("%s/%d/block.%s", page, i+1, block.Language)] = block.Text
				}
			}
		}
		if (strings.HasPrefix(name, "examples/") || path.Base(name) == "example_test.go") && slices.Contains(extensions, path.Ext(name)) {
			code[name] = r.file(t, name)
		}
	}
	return code
}
