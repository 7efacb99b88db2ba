//go:build e2e

package test

import "testing"

func TestAuthJSSnippetSignsUserToken(t *testing.T) {
	t.Parallel()
	runNodeTests(t, "node", nil, "docs/authjs.mjs")
}
