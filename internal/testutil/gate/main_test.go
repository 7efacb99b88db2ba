package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

type files = map[string]string

// enterRepository creates a repository with one commit and changes into it.
func enterRepository(t *testing.T, committed files) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("MAKEFLAGS", "")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	write(t, files{"go.mod": "module example.com/m\n\ngo 1.26\n"})
	write(t, committed)
	for _, args := range []string{"init -q", "add -A", "-c user.name=test -c user.email=test@example.com commit -qm first"} {
		if out, err := exec.Command("git", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, out)
		}
	}
}

func write(t *testing.T, all files) {
	t.Helper()
	for name, text := range all {
		testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o644))
	}
}

func gate(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	err := run(t.Context(), args, &out)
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
