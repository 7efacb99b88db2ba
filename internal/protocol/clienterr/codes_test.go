package clienterr_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

func TestCodesAreUniqueAndHaveRetryPolicy(t *testing.T) {
	seen := map[clienterr.Code]bool{}
	for _, c := range clienterr.Codes() {
		if seen[c.Code] || c.Retry == "" || !regexp.MustCompile(`^[a-z0-9_]+$`).MatchString(string(c.Code)) {
			t.Errorf("%q, retry %q: duplicate, malformed or without retry", c.Code, c.Retry)
		}
		seen[c.Code] = true
	}
}

// The test treats every string literal of three or more words in these files as a reason.
func TestEveryReasonHasCode(t *testing.T) {
	for _, file := range []string{"reasons.go", "../../auth/identity/errors.go"} {
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		for node := range ast.Preorder(tree) {
			literal, ok := node.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			text, _ := strconv.Unquote(literal.Value) // cannot fail: the parser has validated the literal
			if len(strings.Fields(text)) < 3 || text[0] == ' ' || strings.HasPrefix(text, "Permissions Violation") {
				continue
			}
			found++
			if clienterr.CodeOf(strings.ReplaceAll(text, "%d", "7")) == "" {
				t.Errorf("%s: %q has no code: start it like a message in codes.go, or add a row", file, text)
			}
		}
		if found < 10 {
			t.Errorf("%s has only %d reasons: have they moved?", file, found)
		}
	}
}

func TestCodeTagPlacement(t *testing.T) {
	changes := clienterr.ByLimit(limit.Result{Name: limit.GrantChanges, Limit: 9, RetryAfter: 12e9})
	long := strings.Repeat("a", maxReasonBytes)
	for _, c := range []struct{ got, want string }{
		{changes.Tagged(), changes.Reason + " [too_many_grant_changes retry_after=12]"},
		{clienterr.LostAccess("c1").Tagged(), `your access to conversation "c1" has ended [access_ended]: the subscription has ended`},
		{clienterr.CloseDenied(status.NotTheirs("c1")).TaggedErr(), `Authorization Violation: [not_theirs] conversation "c1" is not found or not yours`},
		{clienterr.CloseDenied("in the words of another service").TaggedReason(), "authorization violation [unauthorized]"},
		{clienterr.CloseKicked("token expired").TaggedReason(), "token expired [kicked]"},
		{clienterr.CloseKicked(long).TaggedReason(), long[:114] + " [kicked]"},
		{clienterr.CloseNormal().TaggedReason(), ""},
		{clienterr.UpgradeBody().Tagged(), clienterr.UpgradeBody().Text + " [bad_handshake]"},
		{clienterr.UpgradeStopping().Tagged(), clienterr.UpgradeStopping().Text + " [server_stopping]"},
		{string(clienterr.JSON(clienterr.CloseKicked("token expired").HTTPError, 5)), `{"error":{"code":503,"err_code":20207,"description":"token expired","reason":"kicked"}}`},
		{string(clienterr.JSON(clienterr.CloseRefused(changes).HTTPError, 12)), `{"error":{"code":429,"err_code":20206,"description":"` + changes.Reason + `","reason":"too_many_grant_changes","retry_after":12}}`},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
