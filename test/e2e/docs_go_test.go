//go:build e2e

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The guide's commands build its first program against this clone, in a module of its own.
func TestGoGuideWorksInAnotherModule(t *testing.T) {
	t.Parallel()
	const page = "how-to/use-go.md"
	clone, err := filepath.Abs("../..")
	testkit.Must(t, err)
	setUp := strings.Replace(docCodeBlock(t, page, "go get "), "=../statuswire", "='"+clone+"'", 1)

	run := newPageRun(t, startStatuswire(t, "--demo"))
	run.Env = append(run.Env, offlineGo(t)...)
	for _, s := range []docstest.Snippet{
		{Directive: "file: export.go", Text: docCodeBlock(t, page, "func export(")},
		{Directive: "run", Text: setUp},
		{Directive: "run", Text: docCodeBlock(t, page, "go run export.go"), Want: []string{`"state":"completed"`}},
	} {
		if !run.Execute(t, page, s) {
			return
		}
	}
}
