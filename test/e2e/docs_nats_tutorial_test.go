//go:build browser

package e2e

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Only the addresses and the token's lifetime differ from the page. TestDistTutorials also runs its npm install.
func TestNATSTutorialShowsEachStatusOnce(t *testing.T) {
	t.Parallel()
	const page = tutorialDir + "nats-clients.md"
	needNodeModules(t, "node", "page")
	dir, httpAddress, natsAddress := t.TempDir(), freeAddress(t), freeAddress(t)
	_, port, _ := net.SplitHostPort(freeAddress(t))
	run := &docstest.PageRun{Dir: dir, Env: os.Environ(), Addresses: strings.NewReplacer(
		"3000", port, "127.0.0.1:8080", httpAddress, "127.0.0.1:4222", natsAddress, `"15m"`, `"4s"`, "directory {", freeListeners+"directory {",
	)}
	modules, err := filepath.Abs("../node/node_modules")
	testkit.Must(t, err)
	testkit.Must(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
	var code string
	for _, snippet := range docstest.ReadSnippets(t, page) {
		if strings.HasPrefix(snippet.Directive, "file: ") {
			run.Execute(t, page, snippet)
			code += snippet.Text
		}
	}
	text, err := os.ReadFile(page)
	testkit.Must(t, err)
	if lines, steps, keys := strings.Count(code, "\n"), strings.Count(string(text), "\n## "), regexp.MustCompile(`\w+\.nk`).FindAllString(code, -1); lines > 72 || steps > 5 || len(keys) != 1 {
		t.Errorf("the tutorial has %d lines, %d steps and the keys %q", lines, steps, keys)
	}

	serve := func() *statuswire {
		return launch(t, filepath.Join(dir, "data"), "--config", filepath.Join(dir, "statuswire.conf"), "--http", httpAddress, "--nats-listen", natsAddress).mustBeReady(t)
	}
	server, url := serve(), "http://localhost:"+port+"/"
	testkit.Must(t, run.Start(t, docstest.Snippet{Text: "node app.mjs", Want: []string{url}}))
	reader, printed, finished := exec.CommandContext(t.Context(), "node", "../page/configured/nats-tutorial.mjs", url), &logtest.Log{}, make(chan error, 1)
	reader.Stdout, reader.Stderr = printed, printed
	testkit.Must(t, startChild(reader, func(err error) { finished <- err }))
	defer func() { t.Logf("the reader printed:\n%s", printed) }()
	await := func(line string, count int) {
		testkit.Eventually(t, line, func() bool { return printed.Count(line) >= count })
	}
	await("connected", 1)
	testkit.Must(t, run.Start(t, docstest.Snippet{Text: "node service.mjs"}))
	await("the import is running", 1)
	testkit.Must(t, server.Stop())
	logins := printed.Count("connected")
	serve()
	await("connected", logins+3) // once for the restart, and twice because a token has expired
	if err := <-finished; err != nil {
		t.Errorf("the reader: %v; the service printed:\n%s", err, run.Background)
	}
}
