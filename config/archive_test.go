package config_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// archive is a txtar file of test cases.
type archive struct {
	*txtar.Archive
	path string // absolute
}

func readArchives(tb testing.TB, dir string) (all []archive) {
	tb.Helper()
	paths, err := filepath.Glob(dir + "/*.txtar")
	if err != nil || len(paths) == 0 {
		tb.Fatalf("no archives found in %s: %v", dir, err)
	}
	for _, path := range paths {
		path, err := filepath.Abs(path)
		testkit.Must(tb, err)
		parsed, err := txtar.ParseFile(path)
		testkit.Must(tb, err)
		all = append(all, archive{parsed, path})
	}
	return all
}

// unpack returns the name and text of a file. txtar ends every file with a newline, so a file
// without one says so after its name.
func unpack(file txtar.File) (name, text string) {
	if name, ok := strings.CutSuffix(file.Name, " (no final newline)"); ok {
		return name, trim(file.Data)
	}
	return file.Name, string(file.Data)
}

// trim removes the trailing newline of a txtar section.
func trim(part []byte) string { return strings.TrimSuffix(string(part), "\n") }
