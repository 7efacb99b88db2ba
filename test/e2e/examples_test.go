//go:build browser

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestBackendExamples sets up each backend in examples/ with the commands from its README, and
// drives its page in Chromium.
func TestBackendExamples(t *testing.T) {
	t.Parallel() // mostly idle
	pg := pgtest.Start(t)
	for _, e := range []example{
		{name: "go", done: "The report is ready", startPath: "/conversations/%s/report"},
		{name: "node", done: "It has 5 letters", startPath: "/ask?conversation=%s"},
	} {
		t.Run(e.name, func(t *testing.T) { e.run(t, pg) })
	}
}

// example is a directory in examples/.
type example struct {
	name      string
	done      string // text that the page shows when the job has finished
	startPath string // starts a job in a conversation
}

func (e example) run(t *testing.T, pg *pgtest.Server) {
	dir, address := t.TempDir(), freeAddress(t)
	e.copyTo(t, dir, address)
	commands := e.commands(t)
	env := append(os.Environ(), pg.Env()...)
	shell := func(script string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-euc", script)
		cmd.Dir, cmd.Env = dir, env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s\n%v\n%s", script, err, out)
		}
	}
	shell(strings.Replace(commands[0], "npm ci\n", "", 1)) // already done by `make node-deps`

	s := launchWrapped(t, append([]string{"env"}, pg.Env()...), filepath.Join(dir, "data"), "--config", filepath.Join(dir, "statuswire.conf")).mustBeReady(t)
	e.start(t, dir, append(env, "LISTEN="+address, "STATUSWIRE_URL="+s.HTTP, "NATS_URL="+s.NATS))
	url := "http://" + address
	testkit.Eventually(t, "the page requires a login", func() bool {
		res, err := http.Get(url + "/statuswire")
		if err != nil {
			return false
		}
		res.Body.Close()
		return res.StatusCode == http.StatusUnauthorized
	})
	runNodeTests(t, "page", append(env, "STATUSWIRE_HTTP="+url, "EXAMPLE_DONE="+e.done, "EXAMPLE_TAKE="+commands[3]), "configured/example.mjs")

	s.Kill()
	asBob := "http://bob:builder@" + address
	wantPromptReply(t, http.MethodGet, asBob+"/statuswire")
	var conversations []struct{ ID string }
	testkit.Must(t, json.Unmarshal([]byte(wantPromptReply(t, http.MethodGet, asBob+"/conversations")), &conversations))
	wantPromptReply(t, http.MethodPost, asBob+fmt.Sprintf(e.startPath, conversations[0].ID))
}

// copyTo copies the example's files to dir, replacing the page's address.
func (e example) copyTo(t *testing.T, dir, address string) {
	t.Helper()
	from, err := filepath.Abs(filepath.Join("..", "..", "examples", e.name))
	if err != nil {
		t.Fatal(err)
	}
	needed := filepath.Join(from, "node_modules")
	if _, err := os.Stat(needed); err != nil {
		t.Fatalf("the dependencies of examples/%s are not installed: run `make node-deps`", e.name)
	}
	if err := os.Symlink(needed, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"package.json", "page.js", "server.js", "public/index.html", "schema.sql", "statuswire.conf"} {
		text, err := os.ReadFile(filepath.Join(from, name))
		if os.IsNotExist(err) {
			continue // the Go example has no server.js
		}
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(to, []byte(strings.ReplaceAll(string(text), "127.0.0.1:3000", address)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// commands returns the README's four scripts: setup, server, backend and access removal.
func (e example) commands(t *testing.T) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "examples", e.name, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, after := range strings.Split(string(page), "```sh\n")[1:] {
		script, _, _ := strings.Cut(after, "```")
		all = append(all, script)
	}
	if len(all) != 4 {
		t.Fatalf("the README of examples/%s has %d scripts, want 4", e.name, len(all))
	}
	return all
}

// start runs the example backend until the test ends.
func (e example) start(t *testing.T, dir string, env []string) {
	t.Helper()
	command := []string{"node", "server.js"}
	if e.name == "go" {
		command = []string{filepath.Join(dir, "reports")}
		if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", command[0], "../../examples/go").CombinedOutput(); err != nil {
			t.Fatalf("go build: %v\n%s", err, out)
		}
	}
	output := &logtest.Log{}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, slices.Clip(env), output, output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("backend output:\n%s", output)
		}
	})
}
