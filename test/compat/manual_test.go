//go:build compat

package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var programFile = regexp.MustCompile(`^file: .*\.(go|m?js|ts|py)$`)

// Each page that saves and runs a program is followed with the current server and libraries, and
// must print what it promised. Elixir scripts use no library of this project, and are left out.
func TestReleasedManualProgramsStillRun(t *testing.T) {
	t.Parallel()
	pages := 0
	for _, page := range latest.files(t) {
		if filepath.Ext(page) != ".md" || !strings.Contains(latest.file(t, page), "\n<!-- file: ") {
			continue
		}
		snippets := docstest.ReadSnippets(t, filepath.Join(latest.Source(t), page))
		if !runsProgram(snippets) {
			continue
		}
		pages++
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			run := newNode(t).start(t, currentBinary(t), "--demo").pageRun(t)
			for _, s := range snippets {
				if !strings.Contains(s.Text, "elixir ") && !run.Execute(t, page, s) {
					return // later snippets depend on it
				}
			}
		})
	}
	if pages < 5 {
		t.Errorf("found only %d pages with programs", pages)
	}
}

// runsProgram reports whether a page saves a program and runs a script after that. It is false for
// tutorials that start their own server and download packages.
func runsProgram(snippets []docstest.Snippet) bool {
	first := slices.IndexFunc(snippets, func(s docstest.Snippet) bool { return programFile.MatchString(s.Directive) })
	has := func(directive string) bool {
		return slices.ContainsFunc(snippets[first:], func(s docstest.Snippet) bool { return strings.HasPrefix(s.Directive, directive) })
	}
	startsServer := slices.ContainsFunc(snippets, func(s docstest.Snippet) bool { return strings.TrimSpace(s.Text) == "statuswire serve" })
	return first >= 0 && has("run") && !has("run, worker") && !startsServer
}

// These programs wait for a user, whom the test plays.
func TestReleasedManualWorkersStillRun(t *testing.T) {
	t.Parallel()
	// refund takes a BullMQ job.
	const refund = `echo 'export const payOnce = () => {}, amountOf = () => 40' > payments.mjs
		job() { node -e 'const data = { conversation: "agent", run: "r" };
			import("./refund.mjs").then((m) => m.refund({ data, attemptsMade: 0, opts: {}, moveToDelayed() {} }))'; }
		job; until test -e answered; do sleep 0.05; done; job`
	for _, c := range []struct{ page, file, conversation, script, want string }{
		{"how-to/use-javascript.md", "agent.mjs", "agent", "node agent.mjs", "Deployed for alice."},
		{"how-to/use-javascript.md", "refund.mjs", "agent", refund, "Approved by alice."},
		{"tutorial/quickstart.md", "worker.py", "hello", "python3 worker.py", "Deployed."},
		{"tutorial/quickstart.md", "worker.go", "hello", "go run worker.go", "Deployed."},
		{"tutorial/quickstart.md", "worker.ts", "hello", `mv worker.ts worker.mts; "$TSC" --noCheck --module nodenext worker.mts; node worker.mjs`, "Deployed."},
	} {
		t.Run(c.file, func(t *testing.T) {
			t.Parallel()
			n := newNode(t).start(t, currentBinary(t))
			n.cli(t, "conversation", "create", c.conversation, "--owner", "alice")
			run, token := n.pageRun(t), n.builtInToken(t, "service")
			run.Env = append(run.Env, "TOKEN="+token, "STATUSWIRE_TOKEN="+token, "STATUSWIRE_URL=http://"+n.httpAddr, "TSC="+compiler(t, "client"))
			for _, s := range docstest.ReadSnippets(t, filepath.Join(latest.Source(t), "docs", c.page)) {
				if s.Directive == "file: "+c.file {
					run.Execute(t, c.page, s)
				}
			}
			testkit.Must(t, run.Start(t, docstest.Snippet{Text: "trap 'echo exit $?' EXIT\n" + c.script}))
			defer func() { t.Logf("the worker printed:\n%s", run.Background) }()
			path := approve(t, n, c.conversation)
			writeFile(t, filepath.Join(run.Dir, "answered"), "")
			testkit.Must(t, run.WaitForBackgroundOutput([]string{"exit "}))
			stored := n.call(t, 200, token, "GET "+path, "")
			if run.Background.Count("exit 0") != 1 || flattenJSON(t, stored)[".state"] != "completed" || !strings.Contains(stored, c.want) {
				t.Errorf("want exit 0 and a completed run with %q, got %s", c.want, stored)
			}
		})
	}
}

// approve waits for a question in the conversation, answers it as alice, and returns the run's path.
func approve(t *testing.T, n *node, conversation string) string {
	runs, service := "/v1/conversations/"+conversation+"/runs", n.builtInToken(t, "service")
	var id any
	testkit.Eventually(t, "a question", func() bool {
		id = flattenJSON(t, n.call(t, 200, service, "GET "+runs+"?state=waiting", ""))[".runs.0.id"]
		return id != nil
	})
	path := fmt.Sprintf("%s/%s", runs, id)
	var run struct{ Questions map[string]any }
	testkit.Must(t, json.Unmarshal([]byte(n.call(t, 200, service, "GET "+path, "")), &run))
	for question := range run.Questions {
		n.call(t, 200, n.token(t, "alice"), "POST "+path+"/questions/"+question+"/answer", `{"value":"yes"}`)
	}
	return path
}

// pageRun returns a directory in which a page's snippets use the node and the current libraries.
func (n *node) pageRun(t *testing.T) *docstest.PageRun {
	server := docstest.Server{Bin: n.bin, DataDir: n.dir}
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, n.dir, "endpoints.json")), &server))
	run := docstest.NewPageRun(t, repoRoot(t), cmp.Or(os.Getenv("NATS_CLI"), filepath.Join(repoRoot(t), ".tools", "bin", "nats")), server)
	run.Env = append(run.Env, "NODE_EXTRA_CA_CERTS=") // see OFFLINE in the Makefile
	return run
}
