//go:build dist

package e2e

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestDistTutorials follows each tutorial with the binary from dist/. Every worker runs twice:
// Chromium approves the first run and cancels the second.
func TestDistTutorials(t *testing.T) {
	for name, wantWorkers := range map[string]int{"quickstart.md": 4, "nats-clients.md": 0} {
		t.Run(name, func(t *testing.T) {
			page, port := tutorialDir+name, freePortNumber(t)
			clone, err := filepath.Abs("../..")
			testkit.Must(t, err)
			run, reader := newInstalledRun(t, "5173", port, "localhost:3000", "localhost:"+port, "listen(3000", "listen("+port, "=../statuswire", "="+clone), startReader(t)
			run.Env = append(run.Env, offlineGo(t)...)
			variables, workers := "", 0
			for _, s := range docstest.ReadSnippets(t, page) {
				if strings.HasPrefix(s.Directive, "run") {
					// No flag or variable moves the metrics listener.
					s.Text = variables + strings.Replace("\n"+s.Text, "\nstatuswire serve", "\necho '"+freeListeners+"' >> statuswire.conf\nstatuswire serve", 1)
				}
				switch {
				case s.Directive == "run, worker":
					workers++
					if workers == 1 {
						reader.do(t, "seeStatus")
					}
					reader.decide(t, run, s, "approve")
					reader.decide(t, run, s, "cancel")
				case !run.Execute(t, page, s):
					return
				case s.Directive == "run, sets variables":
					variables = s.Text
				case len(s.Want) > 0 && strings.HasSuffix(s.Want[0], ":5173/"):
					reader.do(t, "open "+strings.Replace(s.Want[0], "5173", port, 1))
				}
			}
			if workers != wantWorkers {
				t.Errorf("the page has %d workers, want %d", workers, wantWorkers)
			}
		})
	}
}

// TestDistExample pastes the commands that init --example prints.
func TestDistExample(t *testing.T) {
	port := freePortNumber(t)
	run, url := newInstalledRun(t), "http://127.0.0.1:"+port+"/"
	run.Env = append(run.Env, "PORT="+port, "EXPORT_PAGES=6000", "MODEL=", "STATUSWIRE_TOKEN=from-the-tutorial")
	commands := printedCommands(t, run, `statuswire init --example "Ann's app"`)
	envFile := filepath.Join(run.Dir, "Ann's app", ".env")
	written, err := os.ReadFile(envFile)
	testkit.Must(t, err)
	_, variables, _ := strings.Cut(string(written), "\n")
	fromWindows := "\ufeff" + strings.ReplaceAll(variables, "\n", "\r\n  \r\n")
	start := func(t *testing.T, script, wantEnv string) {
		testkit.Must(t, run.Start(t, docstest.Snippet{Text: script, Want: []string{url}}))
		startReader(t).do(t, "useExample "+url)
		if text, _ := os.ReadFile(envFile); wantEnv != "" && string(text) != wantEnv {
			t.Error("the start changed .env")
		}
	}
	restart := commands[0] + "\nnode start.js"

	if !t.Run("first start", func(t *testing.T) {
		start(t, strings.Join(commands, "\n"), string(written))
		for script, want := range map[string]string{restart: "another server is using", "export DATA=other\n" + restart: "Choose another port"} {
			testkit.Must(t, run.Run(t, docstest.Snippet{Directive: "run, fails", Text: script, Want: []string{want}}))
		}
		testkit.Must(t, run.Run(t, docstest.Snippet{Text: commands[0] + "\nstatuswire conversation list\nnpm run check", Want: []string{"case-"}}))
	}) {
		return
	}
	t.Run("with a BOM, CRLF and lines of spaces in .env", func(t *testing.T) {
		testkit.Must(t, os.WriteFile(envFile, []byte(fromWindows), 0o600))
		start(t, restart, fromWindows)
	})
	for _, lost := range []string{".env", "data"} {
		t.Run("without "+lost, func(t *testing.T) { start(t, commands[0]+"\nrm -r "+lost+"\nnode start.js", "") })
	}
}

// newInstalledRun returns an empty directory, and a PATH with the unpacked release archive and
// the nats CLI. A server that is started there uses free ports.
func newInstalledRun(t *testing.T, replacements ...string) *docstest.PageRun {
	t.Helper()
	archives, _ := filepath.Glob(fmt.Sprintf("../../dist/statuswire_*_%s_%s.tar.gz", runtime.GOOS, runtime.GOARCH))
	// PyPI may be out of reach, so pip gets httpx and hatchling from the Python tools.
	tools, err := filepath.Abs("../../.tools")
	testkit.Must(t, err)
	packages, _ := filepath.Glob(tools + "/python/lib/python3.??/site-packages")
	if len(archives) != 1 || len(packages) != 1 {
		t.Fatalf("found the archives %q and the Python packages %q, want one of each: run `make test-dist`", archives, packages)
	}
	bin := t.TempDir()
	testkit.Must(t, exec.Command("tar", "-xzf", archives[0], "-C", bin).Run())
	testkit.Must(t, os.Symlink(cmp.Or(os.Getenv("NATS_CLI"), tools+"/bin/nats"), filepath.Join(bin, "nats")))
	http, nats := freeAddress(t), freeAddress(t)
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "STATUSWIRE_") })
	return &docstest.PageRun{
		Dir: t.TempDir(),
		Env: append(env, "PATH="+bin+":"+tools+"/python/bin:"+os.Getenv("PATH"), "NO_COLOR=1", "npm_config_audit=false",
			"PYTHONPATH="+packages[0], "PIP_NO_INDEX=1", "PIP_NO_BUILD_ISOLATION=0", // 0 disables the isolation
			"STATUSWIRE_HTTP="+http, "STATUSWIRE_NATS_LISTEN="+nats, "STATUSWIRE_ADMIN_HTTP=127.0.0.1:0"),
		Addresses: strings.NewReplacer(append(replacements, "127.0.0.1:8080", http, "127.0.0.1:4222", nats)...),
	}
}

func freePortNumber(t *testing.T) string {
	_, port, err := net.SplitHostPort(freeAddress(t))
	testkit.Must(t, err)
	return port
}

// decide starts a worker, does the step, and waits for the worker's exit.
func (r *tutorialReader) decide(t *testing.T, run *docstest.PageRun, worker docstest.Snippet, step string) {
	t.Helper()
	wantExit := "exit 0"
	if step == "cancel" && strings.Contains(worker.Text, "statuswire exec") {
		wantExit = "exit 1" // or 143, if the signal ends the script before ask fails
	}
	worker.Text = "trap 'echo exit $?' EXIT\n" + worker.Text
	testkit.Must(t, run.Start(t, worker))
	defer func() {
		if t.Failed() {
			t.Logf("the worker in line %d printed:\n%s", worker.Line, run.Background)
		}
	}()
	r.do(t, step)
	testkit.Must(t, run.WaitForBackgroundOutput([]string{wantExit}))
}
