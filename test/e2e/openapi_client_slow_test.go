//go:build release

package e2e

import (
	"os"
	"regexp"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestGeneratedGoClient runs the manual's oapi-codegen command, and a program that uses the result.
func TestGeneratedGoClient(t *testing.T) {
	const page = "../../docs/how-to/use-http.md"
	text, err := os.ReadFile(page)
	testkit.Must(t, err)
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	run := newPageRun(t, s)
	run.Env = append(run.Env, "GOWORK=off")
	testkit.Must(t, os.CopyFS(run.Dir, os.DirFS("testdata/oapiclient")))
	generate := "mkdir statuswire && cd statuswire && go tool " + regexp.MustCompile(`(?m)^oapi-codegen .*`).FindString(string(text))
	if run.Execute(t, page, docstest.Snippet{Directive: "run", Text: generate}) {
		run.Execute(t, page, docstest.Snippet{Directive: "run", Text: `go run . http://127.0.0.1:8080 $(cat data/keys/service.token) $(statuswire token --user alice)`,
			Want: []string{"waiting cancelled ✅ Done yes 404", `"count":2`, "event: ready", "data: …✅ Done"}})
	}
}
