//go:build release

package e2e

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// The example links the whole server, which takes too long for CI.
func TestEmbedGuideServesBrowsersAndCommands(t *testing.T) {
	t.Parallel()
	const page = "how-to/embed.md"
	run, address := newPageRun(t, startStatuswire(t)), addresstest.Free(t)
	program := strings.Replace(docCodeBlock(t, page, "package main"), "127.0.0.1:8000", address, 1)
	withListeners := strings.NewReplacer(
		address, "127.0.0.1:0", `"embedded"`, `"listening"`,
		"server, err := app.New", `opts.Engine.Listen, opts.HTTP = "127.0.0.1:0", "127.0.0.1:0"; server, err := app.New`,
	).Replace(program)
	awaitStart := func(dir string) docstest.Snippet {
		return docstest.Snippet{Directive: "run", Text: "until [ -f " + dir + "/endpoints.json ]; do sleep 0.1; done"}
	}
	for _, s := range []docstest.Snippet{
		{Directive: "file: embed.go", Text: program},
		{Directive: "file: listeners.go", Text: withListeners},
		{Directive: "run", Text: "go build embed.go; go build listeners.go"},
		{Directive: "run in the background", Text: "./embed"},
		{Directive: "run in the background", Text: "./listeners"},
		awaitStart("embedded"),
		awaitStart("listening"),
		{Directive: "run, fails", Text: "statuswire conversation list --data embedded", Want: []string{"…has no NATS listener…"}},
		{Directive: "run", Text: "statuswire conversation create c2 --owner alice --data listening"},
		{Directive: "run", Text: "statuswire publish c2 info Hello --data listening"},
		{Directive: "run", Text: "statuswire tail c2 --no-follow --data listening", Want: []string{"Hello"}},
	} {
		if !run.Execute(t, page, s) {
			return
		}
	}
	runNodeTests(t, "page", []string{"STATUSWIRE_HTTP=http://" + address}, "configured/embedded.mjs")
}
