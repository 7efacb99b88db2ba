//go:build integration

package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`^#{1,6} (.+)$`)
	code    = regexp.MustCompile("`[^`]*`")
	// Characters that GitHub omits from a heading's anchor.
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
)

// TestRelativeLinksResolve checks that the target file and heading of each relative link exist,
// in every Markdown file of the repository.
func TestRelativeLinksResolve(t *testing.T) {
	links := 0
	for _, page := range pages(t) {
		for number, line := range proseLines(t, page) {
			for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(line, ""), -1) {
				if strings.Contains(m[1], ":") {
					continue // https: or mailto:
				}
				links++
				if problem := checkLink(t, page, m[1]); problem != "" {
					t.Errorf("%s:%d: link to %s: %s", page, number+1, m[1], problem)
				}
			}
		}
	}
	if links < 20 {
		t.Errorf("only %d links were found: is the pattern still right?", links)
	}
}

// pages returns the paths of the Markdown files.
func pages(t *testing.T) (paths []string) {
	t.Helper()
	for _, name := range repositoryFiles(t, "*.md") {
		paths = append(paths, filepath.Join("..", name))
	}
	return paths
}

// checkLink describes the problem with a link, or returns "" if the link is valid.
func checkLink(t *testing.T, page, to string) string {
	t.Helper()
	file, anchor, _ := strings.Cut(to, "#")
	target := page
	if file != "" {
		target = filepath.Join(filepath.Dir(page), file)
	}
	info, err := os.Stat(target)
	if err != nil {
		return "there is no such file"
	}
	if anchor == "" || info.IsDir() {
		return ""
	}
	for _, line := range proseLines(t, target) {
		if m := heading.FindStringSubmatch(line); m != nil && anchorOf(m[1]) == anchor {
			return ""
		}
	}
	return "there is no such heading"
}

func anchorOf(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

var path = regexp.MustCompile("`([a-z][a-zA-Z0-9_./-]*/[a-zA-Z0-9_.-]+\\.(?:go|conf|md|ts|mjs))`")

// TestReferencedFilesExist checks every backquoted text that looks like a repository path.
func TestReferencedFilesExist(t *testing.T) {
	named := 0
	for _, page := range pages(t) {
		for number, line := range proseLines(t, page) {
			for _, m := range path.FindAllStringSubmatch(line, -1) {
				named++
				if _, err := os.Stat(filepath.Join("..", m[1])); err != nil {
					t.Errorf("%s:%d: %s does not exist", page, number+1, m[1])
				}
			}
		}
	}
	if named < 20 {
		t.Errorf("only %d files are named: is the pattern still right?", named)
	}
}
