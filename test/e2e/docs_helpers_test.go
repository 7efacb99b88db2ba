package e2e

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// tutorialDir has the pages that start their own server and install packages. They run in
// `make test-dist`.
const tutorialDir = "../../docs/tutorial/"

// runPages runs the snippets that choose returns for each page, and returns their number.
func runPages(t *testing.T, choose func([]docstest.Snippet) []docstest.Snippet) int {
	var pages []string
	err := filepath.WalkDir("../../docs", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" && !strings.HasPrefix(path, tutorialDir) && path != ownNATSGuide {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append([]string{"../../README.md", "../../client/README.md"}, pages...) {
		snippets := choose(docstest.ReadSnippets(t, page))
		found += len(snippets)
		if len(snippets) == 0 {
			continue
		}
		t.Run(strings.TrimPrefix(page, "../../"), func(t *testing.T) {
			t.Parallel()
			run, application := newPageRun(t, startStatuswire(t, "--demo")), freeAddress(t)
			for _, s := range snippets {
				s.Text = strings.ReplaceAll(s.Text, "127.0.0.1:3000", application)
				if !run.Execute(t, page, s) {
					break // later snippets depend on it
				}
			}
		})
	}
	return found
}

func newPageRun(t *testing.T, s *statuswire) *docstest.PageRun {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	nats, err := filepath.Abs(newNATSCLI(t, s).bin)
	if err != nil {
		t.Fatal(err)
	}
	return docstest.NewPageRun(t, root, nats, docstest.Server{Bin: s.Bin, DataDir: s.DataDir, HTTP: s.HTTP, Admin: s.Admin, NATS: s.NATS, Metrics: s.Metrics})
}

// offlineGo returns the variables with which the go command takes modules from this machine's
// module cache. The checksums of those were verified for this module.
func offlineGo(t *testing.T) []string {
	t.Helper()
	cache, err := exec.Command("go", "env", "GOMODCACHE").Output()
	testkit.Must(t, err)
	proxy := "file://" + filepath.Join(strings.TrimSpace(string(cache)), "cache", "download")
	return []string{"GOPROXY=" + proxy, "GONOSUMDB=*", "GOWORK=off"}
}

// ownNATSGuide starts its own servers, unlike the other pages.
const ownNATSGuide = "../../docs/how-to/connect-your-nats.md"

// printedCommands runs a script and returns the indented lines of its output.
func printedCommands(t *testing.T, run *docstest.PageRun, script string) (commands []string) {
	t.Helper()
	out := &logtest.Log{}
	err := run.Command(docstest.Snippet{Text: script}, out).Run()
	for line := range strings.SplitSeq(out.String(), "\n") {
		if command, ok := strings.CutPrefix(line, "  "); ok {
			commands = append(commands, command)
		}
	}
	if err != nil || len(commands) < 2 {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return commands
}
