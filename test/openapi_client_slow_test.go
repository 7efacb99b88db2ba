//go:build e2e && slow

package test

import (
	"os"
	"regexp"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestGeneratedGoClient runs the manual's oapi-codegen command, and a program that uses the result.
func TestGeneratedGoClient(t *testing.T) {
	const page = "../docs/how-to/use-http.md"
	text, err := os.ReadFile(page)
	testkit.Must(t, err)
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	run := newPageRun(t, s)
	run.env = append(run.env, "GOWORK=off")
	testkit.Must(t, os.CopyFS(run.dir, os.DirFS("testdata/oapiclient")))
	generate := "mkdir statuswire && cd statuswire && go tool " + regexp.MustCompile(`(?m)^oapi-codegen .*`).FindString(string(text))
	if run.execute(t, page, snippet{directive: "run", text: generate}) {
		run.execute(t, page, snippet{directive: "run", text: `go run . http://127.0.0.1:8080 $(cat data/keys/service.token) $(statuswire token --user alice)`,
			want: []string{"waiting cancelled ✅ Done yes 404", `"count":2`, "event: ready", "data: …✅ Done"}})
	}
}
