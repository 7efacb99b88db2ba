//go:build e2e && slow

package test

import (
	"slices"
	"testing"
)

// Each page runs in full, because its Elixir snippets may depend on earlier snippets.
func TestElixirSnippetsProduceDocumentedOutput(t *testing.T) {
	t.Parallel()
	found := runPages(t, func(all []snippet) []snippet {
		if slices.ContainsFunc(all, snippet.needsElixir) {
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
