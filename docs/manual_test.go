//go:build integration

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
		isForContributors := strings.HasPrefix(name, "docs/adr/") || strings.HasPrefix(name, "docs/contributing/")
		isGuide := strings.HasPrefix(name, "docs/") && !isForContributors
		if isGuide || slices.Contains(readmes, name) {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			texts[name] = string(text)
		}
	}
	return texts
}
