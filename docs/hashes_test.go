//go:build integration

package docs_test

import (
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var (
	hexWord = regexp.MustCompile(`\b([0-9a-f]{7,12}|[0-9a-f]{40})\b`)
	// releaseRow matches the changelog's table, which is the one place that names commits.
	releaseRow = regexp.MustCompile(`(?m)^\| 0\.[1-4] \| [0-9a-f]{7} \|`)
	notHashes  = []string{"ed25519", "dec1ded0", "ed17ed00"}
)

// TestManualCitesNoCommitHashes also reads the product's string literals, for help and error texts.
func TestManualCitesNoCommitHashes(t *testing.T) {
	t.Parallel()
	names := repositoryFiles(t,
		"*.md", "docs/*.svg", "config/defaults.conf", "nats.conf", "deploy/*.yaml", "deploy/*.conf", "*/openapi.yaml", "*.go",
		":!*_test.go", ":!*/testdata/*", ":!test/*.go", ":!internal/testutil")
	if !slices.Contains(names, "docs/how-to/upgrade.md") {
		t.Fatal("the manual was not found")
	}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join("..", name))
		testkit.Must(t, err)
		switch {
		case name == "CHANGELOG.md":
			text = releaseRow.ReplaceAll(text, nil)
		case strings.HasSuffix(name, ".go"):
			text = stringLiterals(text)
		}
		for _, word := range hexWord.FindAllString(name+"\n"+string(text), -1) {
			if strings.ContainsAny(word, "abcdef") && strings.ContainsAny(word, "0123456789") && !slices.Contains(notHashes, word) {
				t.Errorf("%s cites %s: use the release's number, or add the word to notHashes", name, word)
			}
		}
	}
}

func stringLiterals(source []byte) (all []byte) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for {
		switch _, kind, text := s.Scan(); kind {
		case token.STRING:
			all = append(all, text...)
		case token.EOF:
			return all
		}
	}
}
