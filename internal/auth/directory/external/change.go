package external

import (
	"fmt"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// UnknownKind is probably a kind other than KV. An interrupted deletion can look the same.
const UnknownKind Kind = "another kind"

// PreviousKind returns the kind that was in use before this start. Release 0.8 and earlier record none, and
// neither does a server that has always used KV. The stored data decides then.
func PreviousKind(recorded, current Kind, hasConversations, hasStatuses bool) Kind {
	switch {
	case recorded != "":
		return recorded
	case hasConversations:
		return KV
	case hasStatuses && current == KV:
		return UnknownKind
	}
	return current
}

// DescribeChange says what a change from another kind to that of o means for access and data. builtIn has the
// conversations of the built-in directory.
func DescribeChange(from Kind, o Options, builtIn []directory.Conversation) string {
	var effects []string
	switch {
	case !o.Elsewhere():
		effects = append(effects,
			fmt.Sprintf("only the conversations in the built-in directory (%d) exist now, with the members that were stored there", len(builtIn)),
			"any other has no access, no working link and takes no status until you create or import it, and its members then see its stored statuses and runs")
		if from == UnknownKind {
			effects = append(effects, "creating an id that was ever deleted deletes what is stored for it, unless you first start once with the previous kind")
		}
	case from == KV:
		effects = append(effects,
			fmt.Sprintf("the members, titles and categories in the built-in directory (%d conversations) are kept, but have no effect", len(builtIn)))
	}
	switch {
	case o.Kind == Token:
		effects = append(effects, fmt.Sprintf("a user has access only to what the token's claim %q lists", o.Token.ClaimName()))
		if missing := missingCategories(builtIn, o.Token.AllCategories()); len(missing) > 0 {
			effects = append(effects, fmt.Sprintf("statuses in the categories %q are rejected unless you add those to directory.custom_categories", missing))
		}
	case o.Elsewhere():
		effects = append(effects,
			"a user has access only where the new directory gives it",
			"links that were made with the kind kv do not work, and other links end permanently if the new directory lacks their conversation")
	}
	return strings.Join(effects, "; ")
}

// missingCategories returns some of the custom categories that are not known, sorted.
func missingCategories(conversations []directory.Conversation, known []status.Category) []status.Category {
	var missing []status.Category
	for _, c := range conversations {
		for _, category := range c.Categories {
			isNew := !slices.Contains(known, category) && !slices.Contains(missing, category)
			if isNew && len(missing) < directory.MaxCustomCategories {
				missing = append(missing, category)
			}
		}
	}
	slices.Sort(missing)
	return missing
}
