//go:build e2e

package e2e

import "testing"

func TestAuthJSSnippetSignsUserToken(t *testing.T) {
	t.Parallel()
	runNodeTests(t, "node", nil, "docs/authjs.mjs")
}
