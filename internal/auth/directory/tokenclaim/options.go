package tokenclaim

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// DefaultClaim is the default of Options.Claim.
const DefaultClaim = "conversations"

// Options configures a Directory. A zero field selects its default.
type Options struct {
	// Claim is the name of the claim that lists a token's conversations. Default "conversations".
	Claim string
	// ClaimPath replaces Claim for a list inside an object, such as {"app_metadata", "conversations"}.
	ClaimPath []string
	// Categories are the custom categories of every conversation. Default: none.
	Categories []status.Category
	// AllowAll accepts the entry "*". An application that builds "<prefix>*" from an empty prefix then
	// gives access to every conversation. Default: such a token is refused.
	AllowAll bool
}

// ClaimName returns Claim or its default. It joins the names of a ClaimPath with dots.
func (o Options) ClaimName() string { return strings.Join(PathOf(o), ".") }

// PathOf returns the names that lead to the list in a token. There is at least one.
func PathOf(o Options) []string {
	if len(o.ClaimPath) > 0 {
		return o.ClaimPath
	}
	return []string{cmp.Or(o.Claim, DefaultClaim)}
}

// ClaimsWith returns the claims of a token that lists the entries.
func ClaimsWith(o Options, entries []string) map[string]any {
	path := PathOf(o)
	claims := map[string]any{path[len(path)-1]: entries}
	for _, name := range slices.Backward(path[:len(path)-1]) {
		claims = map[string]any{name: claims}
	}
	return claims
}

// Warnings reports a Claim that was probably meant as a path. The dots of a URL or a URN are not.
func Warnings(o Options) []error {
	if !strings.Contains(o.Claim, ".") || strings.ContainsAny(o.Claim, "/:") {
		return nil
	}
	asPath, _ := json.Marshal(strings.Split(o.Claim, ".")) // strings always encode
	return []error{fmt.Errorf("directory.claim is %q, which is one name with dots, so a list inside an object gives no access: "+
		"write %s for such a list, or [%q] to confirm the name", o.Claim, asPath, o.Claim)}
}

// Validate reports the first invalid option.
func (o Options) Validate() error {
	path := PathOf(o)
	switch {
	case o.Claim != "" && len(o.ClaimPath) > 0:
		return errors.New("both Claim and ClaimPath are set: remove one of them")
	case slices.Contains(path, ""):
		return errors.New("the path has an empty name")
	case slices.Contains([]string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti"}, path[0]):
		return fmt.Errorf("%q is a registered claim with another meaning: use a claim of your own, such as %q", path[0], DefaultClaim)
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
