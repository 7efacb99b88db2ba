// Package docstest runs the marked code blocks of a manual page. The end-to-end tests use it for
// the current manual, and test/compat for those of the latest release.
package docstest

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Snippet is a fenced code block in the manual that is preceded by a directive in an HTML
// comment:
//
//	<!-- file: watch.mjs -->            the block is written to that file
//	<!-- run -->                        a shell script that must succeed
//	<!-- run, fails -->                 a script that must fail; other words may follow
//	<!-- run, needs Elixir -->          a script that only `make test-slow` runs
//	<!-- run in the background -->      a script that keeps running until the page ends
//	<!-- printed in the background -->  expected output of the last background script
//	<!-- run, sets variables -->        in a tutorial: its variables apply to later scripts
//	<!-- run, worker -->                in a tutorial: a worker that Chromium approves and cancels
//
// A ```text block after a script is its expected output. The lines must appear in that order,
// possibly among others, and … matches any text.
type Snippet struct {
	Line      int // line number of the opening fence
	Directive string
	Text      string
	Want      []string // expected output lines
}

// NeedsElixir reports whether only `make test-slow` runs the snippet.
func (s Snippet) NeedsElixir() bool { return strings.Contains(s.Directive, "needs Elixir") }

var (
	directiveLine = regexp.MustCompile(`^<!-- (.+) -->$`)
	fenceLine     = regexp.MustCompile("^```([a-z]*)$")
)

// ReadSnippets returns a page's snippets in order. An unknown directive is an error, so that a
// typo does not leave a snippet untested.
func ReadSnippets(t *testing.T, page string) []Snippet {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var all []Snippet
	lines := strings.Split(string(text), "\n")
	directive := ""
	last := "" // directive of the snippet that a following text block belongs to
	for i := 0; i < len(lines); i++ {
		if m := directiveLine.FindStringSubmatch(lines[i]); m != nil {
			directive = m[1]
			if !strings.HasPrefix(directive, "run") && !strings.HasPrefix(directive, "file: ") && directive != "printed in the background" {
				t.Errorf("%s:%d: unknown mark %q", page, i+1, directive)
			}
			continue
		}
		fence := fenceLine.FindStringSubmatch(lines[i])
		if fence == nil {
			if strings.HasPrefix(lines[i], "#") {
				last = ""
			}
			continue
		}
		begin := i
		for i++; i < len(lines) && lines[i] != "```"; i++ {
		}
		body := lines[begin+1 : min(i, len(lines))]
		switch {
		case directive == "" && fence[1] == "text" && strings.HasPrefix(last, "run"):
			all[len(all)-1].Want = body
			last = ""
		case directive == "printed in the background":
			all = append(all, Snippet{Line: begin + 1, Directive: directive, Want: body})
			last = ""
		case directive != "":
			all = append(all, Snippet{Line: begin + 1, Directive: directive, Text: strings.Join(body, "\n") + "\n"})
			last = directive
		default:
			last = ""
		}
		directive = ""
	}
	return all
}

// outputPattern returns a regexp that matches output containing the lines in order.
func outputPattern(lines []string) *regexp.Regexp {
	var parts []string
	for _, line := range lines {
		part := regexp.QuoteMeta(strings.TrimRight(line, " "))
		parts = append(parts, strings.ReplaceAll(part, "…", ".*"))
	}
	return regexp.MustCompile("(?s:.*?)" + strings.Join(parts, "(?s:.*?)"))
}
