//go:build e2e

//test:tier release

package test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// The example links the whole server, which takes too long for CI.
func TestEmbedGuideServesCommands(t *testing.T) {
	t.Parallel()
	const page = "how-to/embed.md"
	run := newPageRun(t, startStatuswire(t))
	for _, s := range []docstest.Snippet{
		{Directive: "file: embed.go", Text: docCodeBlock(t, page, "package main")},
		{Directive: "run", Text: "go build embed.go"},
		{Directive: "run in the background", Text: "./embed", Want: []string{"serving http://127.0.0.1:"}},
		{Directive: "run", Text: "statuswire conversation create c1 --owner alice --data embedded"},
		{Directive: "run", Text: "statuswire publish c1 info Hello --data embedded"},
		{Directive: "run", Text: "statuswire tail c1 --no-follow --data embedded", Want: []string{"Hello"}},
	} {
		if !run.Execute(t, page, s) {
			return
		}
	}
}
