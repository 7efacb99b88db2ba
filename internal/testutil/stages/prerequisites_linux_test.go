//go:build integration

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// require runs test/prerequisites.sh with a minimal PATH plus the given fake programs.
func require(t *testing.T, programs files, names ...string) (string, error) {
	t.Helper()
	return requireWith(t, nil, programs, names...)
}

// requireWith is like require, with more environment variables.
func requireWith(t *testing.T, env []string, programs files, names ...string) (string, error) {
	t.Helper()
	bin := t.TempDir()
	for _, name := range []string{"bash", "dirname", "env", "sed", "sort"} {
		path, err := exec.LookPath(name)
		testkit.Must(t, err)
		testkit.Must(t, os.Symlink(path, filepath.Join(bin, name)))
	}
	for name, script := range programs {
		testkit.Must(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	cmd := exec.Command("../../../test/prerequisites.sh", names...)
	cmd.Env = append(env, "PATH="+bin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

const (
	fakeAptGet = `echo "ran apt-get $*" >&2`
	fakeSudo   = `exec "$@"`
)

func TestMissingPrerequisitesAreReportedBeforeInstall(t *testing.T) {
	out, err := require(t, files{"node": "echo v20.9.0", "git": "echo true", "apt-get": fakeAptGet, "sudo": fakeSudo},
		"package-a", "go", "node", "history", "namespaces")
	if err == nil || strings.Contains(out, "ran apt-get") {
		t.Errorf("error %v, output:\n%s", err, out)
	}
	expectLines(t, out, "Go .* found: none", "Node.js .* found: v20.9.0", "npm is required", "--unshallow", "user namespaces")
}

func TestOnlyMissingPackagesAreInstalled(t *testing.T) {
	programs := files{"node": "echo v100.0.0", "npm": "", "package-b": "", "apt-get": fakeAptGet, "sudo": fakeSudo}
	out, err := require(t, programs, "node", "package-a", "package-b", "package-c")
	testkit.Must(t, err)
	expectLines(t, out, `\Awill install with apt-get: package-a package-c$`, "^ran apt-get install .* package-a package-c$")

	if out, err := require(t, programs, "node", "package-b"); err != nil || out != "" {
		t.Errorf("with nothing missing: error %v, output %q", err, out)
	}
	programs["apt-get"] = "exit 100"
	if _, err := require(t, programs, "package-a"); err == nil {
		t.Error("a failed installation passed")
	}
}

func TestAnyChromeOrChromiumIsAccepted(t *testing.T) {
	for browser, env := range map[string][]string{"chromium": nil, "google-chrome": nil, "chromium-browser": nil, "my chrome": {"CHROMIUM=my chrome"}} {
		if out, err := requireWith(t, env, files{browser: "", "apt-get": fakeAptGet, "sudo": fakeSudo}, "chromium"); err != nil || out != "" {
			t.Errorf("with %s: error %v, output %q", browser, err, out)
		}
	}
	out, err := requireWith(t, []string{"CHROMIUM=/no/chrome"}, files{"chromium": "", "apt-get": fakeAptGet, "sudo": fakeSudo}, "chromium")
	if err == nil || strings.Contains(out, "ran apt-get") {
		t.Errorf("with a wrong CHROMIUM: error %v, output:\n%s", err, out)
	}
	expectLines(t, out, `CHROMIUM is "/no/chrome", which is not a program`)
}

func TestOtherSystemsAreToldWhatToInstall(t *testing.T) {
	out, err := requireWith(t, []string{"STATUSWIRE_PYTHON=python3"}, nil, "chromium", "libc6-dev", "python3-jwt", "package-a")
	if err == nil {
		t.Error("missing prerequisites passed")
	}
	expectLines(t, out, "Chrome or Chromium is required: .* set CHROMIUM", "a C compiler", "python3 -m pip install pyjwt", "Debian package package-a$")
}
