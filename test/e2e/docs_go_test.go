//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The guide's first command gets the last commit from a proxy, into a module of its own.
func TestGoGuideWorksInAnotherModule(t *testing.T) {
	t.Parallel()
	const page, module, version = "how-to/use-go.md", "github.com/statuswire/statuswire", "v0.0.1"
	proxy := t.TempDir()
	versions := filepath.Join(proxy, module, "@v")
	mod, err := os.ReadFile("../../go.mod")
	testkit.Must(t, err)
	testkit.Must(t, os.MkdirAll(versions, 0o700))
	for name, text := range map[string]string{"list": version, version + ".info": `{"Version":"` + version + `"}`, version + ".mod": string(mod)} {
		testkit.Must(t, os.WriteFile(filepath.Join(versions, name), []byte(text), 0o600))
	}
	archive := exec.Command("git", "-C", "../..", "archive", "--prefix", module+"@"+version+"/", "--output", filepath.Join(versions, version+".zip"), "HEAD")
	nested, err := exec.Command("git", "-C", "../..", "ls-files", "*/go.mod").Output()
	testkit.Must(t, err)
	for file := range strings.FieldsSeq(string(nested)) { // a proxy leaves other modules out
		archive.Args = append(archive.Args, ":(exclude)"+filepath.Dir(file))
	}
	if out, err := archive.CombinedOutput(); err != nil {
		t.Fatalf("git archive: %v\n%s", err, out)
	}

	run := newPageRun(t, startStatuswire(t, "--demo"))
	run.Env = append(append(run.Env, offlineGo(t, proxy)...), "GOMODCACHE="+t.TempDir(), "GOFLAGS=-trimpath -modcacherw")
	for _, s := range []docstest.Snippet{
		{Directive: "file: export.go", Text: docCodeBlock(t, page, "func export(")},
		{Directive: "run", Text: "go mod init example.com/export\n" + docCodeBlock(t, page, "go get ")},
		{Directive: "run", Text: docCodeBlock(t, page, "go run export.go"), Want: []string{`"state":"completed"`}},
	} {
		if !run.Execute(t, page, s) {
			return
		}
	}
}
