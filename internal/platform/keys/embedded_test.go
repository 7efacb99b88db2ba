package keys_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Services and operators hold the other seeds.
func TestEmbeddedTokenNeedsTheIssuersSeed(t *testing.T) {
	t.Parallel()
	own, err := keys.Load(t.TempDir())
	testkit.Must(t, err)
	other, err := keys.Load(t.TempDir())
	testkit.Must(t, err)
	tokenOf := func(set *keys.Set) string {
		token, err := keys.EmbeddedToken(set)
		testkit.Must(t, err)
		return token
	}
	otherIssuer := *own
	otherIssuer.Issuer, other.Issuer = other.Issuer, own.Issuer
	if tokenOf(&otherIssuer) == tokenOf(own) || tokenOf(other) != tokenOf(own) {
		t.Error("the token does not depend on the issuer's seed alone")
	}
}
