//go:build e2e && slow

package test

import "testing"

// The example links the whole server, which takes too long for `make test`.
func TestEmbedGuideServesCommands(t *testing.T) {
	t.Parallel()
	const page = "how-to/embed.md"
	run := newPageRun(t, startStatuswire(t))
	for _, s := range []snippet{
		{directive: "file: embed.go", text: docCodeBlock(t, page, "package main")},
		{directive: "run", text: "go build embed.go"},
		{directive: "run in the background", text: "./embed", want: []string{"serving http://127.0.0.1:"}},
		{directive: "run", text: "statuswire conversation create c1 --owner alice --data embedded"},
		{directive: "run", text: "statuswire publish c1 info Hello --data embedded"},
		{directive: "run", text: "statuswire tail c1 --no-follow --data embedded", want: []string{"Hello"}},
	} {
		if !run.execute(t, page, s) {
			return
		}
	}
}
