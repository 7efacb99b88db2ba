//go:build e2e

//test:tier check

package e2e

import "testing"

func TestAuthJSSnippetSignsUserToken(t *testing.T) {
	t.Parallel()
	runNodeTests(t, "node", nil, "docs/authjs.mjs")
}
