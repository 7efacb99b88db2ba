package gateway_test

import (
	"regexp"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

var codeTag = regexp.MustCompile(`(?s)^(.*) \[(\w+)(?: retry_after=\d+)?\](?:: the subscription has ended)?(.*)$`)

// withoutCode returns text without its error code, and fails the test if it has none.
// Every -ERR and close reason that a test of this package receives passes through it.
func withoutCode(t testing.TB, text string) string {
	t.Helper()
	parts := codeTag.FindStringSubmatch(text)
	if parts == nil || clienterr.Code(parts[2]).Retry() == "" {
		t.Errorf("%q has no known error code", text)
		return text
	}
	return parts[1] + parts[3]
}
