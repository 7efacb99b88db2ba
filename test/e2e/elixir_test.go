//go:build release

package e2e

import (
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// Each page runs in full, because its Elixir snippets may depend on earlier snippets.
func TestElixirSnippetsProduceDocumentedOutput(t *testing.T) {
	t.Parallel()
	found := runPages(t, func(all []docstest.Snippet) []docstest.Snippet {
		if slices.ContainsFunc(all, docstest.Snippet.NeedsElixir) {
			return all
		}
		return nil
	})
	if found == 0 {
		t.Error("no snippet is marked as needing Elixir")
	}
}

// This is TestPhoenixClients with tokens from the migration guide's Elixir module.
func TestPhoenixClientsWithElixirTokens(t *testing.T) {
	t.Parallel()
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t), "TOKEN_SIGNER=elixir"}, "configured/phoenix.mjs")
}
