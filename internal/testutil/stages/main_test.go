package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

type files = map[string]string

// enterModule creates a module with the files, and changes into it.
func enterModule(t *testing.T, contents files) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("MAKEFLAGS", "")
	write(t, files{"go.mod": "module example.com/m\n\ngo 1.27\n"})
	write(t, contents)
}

func write(t *testing.T, all files) {
	t.Helper()
	for name, text := range all {
		testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o644))
	}
}

func stages(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	err := runStages(t.Context(), args, &out)
	return out.String(), err
}

func expectLines(t *testing.T, output string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(output) {
			t.Errorf("no line matches %q in:\n%s", pattern, output)
		}
	}
}

func exists(name string) func() bool {
	return func() bool { _, err := os.Stat(name); return err == nil }
}
