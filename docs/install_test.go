package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

//test:tier check
func TestInstallCommandWorksInClone(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile(`(?m)^go install .*$`).FindString(manual(t)["docs/how-to/install.md"])
	if !strings.Contains(command, " -trimpath ") {
		t.Fatalf("install.md installs with %q, which does not share the build cache with make", command)
	}
	if strings.Contains(command, "@") {
		t.Fatalf("%q needs a published module", command)
	}
	bin := t.TempDir()
	install := exec.Command("go", strings.Fields(command)[1:]...)
	install.Dir = ".."
	install.Env = append(install.Environ(), "GOBIN="+bin)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}

	version, err := os.ReadFile("../internal/platform/buildinfo/VERSION")
	testkit.Must(t, err)
	out, err := exec.Command(filepath.Join(bin, "statuswire"), "--version").Output()
	testkit.Must(t, err)
	if want := "statuswire v" + strings.TrimSpace(string(version)) + " (commit "; !strings.HasPrefix(string(out), want) {
		t.Errorf("got %q, want the prefix %q", out, want)
	}
}

// A release that these pages name goes stale with the next one. Only the upgrade guides name any.
func TestInstallGuidesNameNoRelease(t *testing.T) {
	t.Parallel()
	// Matches 0.4, v0.5.0 and a link to the changelog's releases, but not 0.0.0.0.
	release := regexp.MustCompile(`(?m)(?:^|[^\d.])0\.[1-9]\d*|CHANGELOG\.md#\S*`)
	texts := manual(t)
	for _, name := range []string{"install", "deploy", "docker", "kubernetes", "systemd"} {
		text, ok := texts["docs/how-to/"+name+".md"]
		if !ok {
			t.Errorf("%s.md was not found", name)
		}
		for _, found := range release.FindAllString(text, -1) {
			t.Errorf("%s.md refers to a release with %q: write VERSION, or move the remark to upgrade.md", name, found)
		}
	}
}
