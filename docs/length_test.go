package docs_test

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// manual returns the text of the pages for users, by their path in the repository.
func manual(t *testing.T) map[string]string {
	t.Helper()
	readmes := []string{"README.md", "client/README.md", "python/README.md"}
	texts := map[string]string{}
	for _, page := range pages(t) {
		name := strings.TrimPrefix(filepath.ToSlash(page), "../")
		if slices.Contains(readmes, name) || strings.HasPrefix(name, "docs/") && !strings.HasPrefix(name, "docs/adr/") {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			texts[name] = string(text)
		}
	}
	return texts
}

// TestManualStaysShort counts words as wc -w does, including code and markup.
func TestManualStaysShort(t *testing.T) {
	const maxPageWords = 3_500
	shorter := map[string]int{"README.md": 900, "docs/tutorial/quickstart.md": 1_000}
	for page, text := range manual(t) {
		words := len(strings.Fields(text))
		if limit := cmp.Or(shorter[page], maxPageWords); words > limit {
			t.Errorf("%s has %d words, want at most %d", page, words, limit)
		}
		delete(shorter, page)
	}
	for page := range shorter {
		t.Errorf("%s was not found", page)
	}
}
