package tokenclaim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// DefaultClaim is the default of Options.Claim.
const DefaultClaim = "conversations"

// Options configures a Directory. A zero field selects its default.
type Options struct {
	// Claim is the name of the claim that lists a token's conversations. Default "conversations".
	Claim string
	// Categories are the custom categories of every conversation. Default: none.
	Categories []status.Category
	// AllowAll accepts the entry "*". An application that builds "<prefix>*" from an empty prefix then
	// gives access to every conversation. Default: such a token is refused.
	AllowAll bool
}

// ClaimName returns Claim or its default.
func (o Options) ClaimName() string { return cmp.Or(o.Claim, DefaultClaim) }

// Validate reports the first invalid option.
func (o Options) Validate() error {
	if slices.Contains([]string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti"}, o.Claim) {
		return fmt.Errorf("%q is a registered claim with another meaning: use a claim of your own, such as %q", o.Claim, DefaultClaim)
	}
	for _, category := range o.Categories {
		if _, err := status.ParseCategory(string(category)); err != nil {
			return err
		}
	}
	if n := len(o.customCategories()); n > directory.MaxCustomCategories {
		return fmt.Errorf("there are %d custom categories, at most %d are allowed", n, directory.MaxCustomCategories)
	}
	return nil
}

// customCategories returns Categories without duplicates and default categories.
func (o Options) customCategories() []status.Category {
	return directory.Conversation{Categories: o.Categories}.Deduplicated().Categories
}

// AllCategories returns the default categories followed by the custom ones.
func (o Options) AllCategories() []status.Category {
	return directory.Conversation{Categories: o.customCategories()}.AllCategories()
}
