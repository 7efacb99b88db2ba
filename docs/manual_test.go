package docs_test

import (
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
