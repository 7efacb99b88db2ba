package docs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// The tests in browsers run one copy each, so the copies must not differ.
func TestTutorialAndConnectGuideShowTheSamePage(t *testing.T) {
	t.Parallel()
	if pageCode(t, "tutorial/nats-clients.md") != pageCode(t, "how-to/connect.md") {
		t.Error("index.html differs between tutorial/nats-clients.md and how-to/connect.md")
	}
}

func pageCode(t *testing.T, page string) string {
	t.Helper()
	for _, snippet := range docstest.ReadSnippets(t, page) {
		if snippet.Directive == "file: index.html" {
			return snippet.Text
		}
	}
	t.Fatalf("%s has no index.html", page)
	return ""
}
