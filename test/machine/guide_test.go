//go:build machine && linux

package machine

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// guide has the code blocks of a page by their heading.
type guide struct {
	t      *testing.T
	blocks map[string][]docstest.Block
	ran    map[string]bool
}

var (
	heading       = regexp.MustCompile(`(?m)^## `)
	shellFunction = regexp.MustCompile(`(?ms)^\w+\(\) \{$.*?^\}\n`)
)

// readGuide reads a page in docs/how-to. The test fails unless it runs every block of the page.
func readGuide(t *testing.T, name string) *guide {
	text, err := os.ReadFile("../../docs/how-to/" + name)
	testkit.Must(t, err)
	p := &guide{t: t, blocks: map[string][]docstest.Block{}, ran: map[string]bool{}}
	for _, section := range heading.Split(strings.TrimPrefix(string(text), "# "), -1) {
		title, _, _ := strings.Cut(section, "\n")
		p.blocks[title] = docstest.Blocks(section)
	}
	t.Cleanup(func() {
		for title, blocks := range p.blocks {
			if len(blocks) > 0 && !p.ran[title] && !t.Failed() {
				t.Errorf("%s: no test runs the section %q", name, title)
			}
		}
	})
	return p
}

// scripts returns a section's blocks, which the caller must run.
func (p *guide) scripts(title string) (scripts []string) {
	p.t.Helper()
	for _, block := range p.blocks[title] {
		scripts = append(scripts, block.Text)
	}
	if len(scripts) == 0 {
		p.t.Fatalf("the guide has no code under %q", title)
	}
	p.ran[title] = true
	return scripts
}

// follow runs a section's blocks, and returns their output. Later scripts can use their functions.
func (p *guide) follow(g *guest, title string) (out string) {
	p.t.Helper()
	for _, script := range p.scripts(title) {
		out += g.run(script)
		g.functions += strings.Join(shellFunction.FindAllString(script, -1), "")
	}
	return out
}
