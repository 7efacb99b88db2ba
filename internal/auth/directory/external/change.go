package external

import (
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// Change has the facts of a start whose kind of directory is not the recorded one.
type Change struct {
	Recorded    Kind // empty after release 0.8 or earlier, and for a new server
	To          Options
	BuiltIn     []directory.Conversation // the conversations of the built-in directory
	HasStatuses bool
}

// leavesBuiltIn and returnsToBuiltIn go by the stored data if no kind is recorded.
func (c Change) leavesBuiltIn() bool {
	return c.To.Elsewhere() && (c.Recorded == KV || c.Recorded == "" && len(c.BuiltIn) > 0)
}

func (c Change) returnsToBuiltIn() bool {
	return !c.To.Elsewhere() && (c.Recorded != "" || len(c.BuiltIn) == 0 && c.HasStatuses)
}

// Effects says what the change means for access and data. It is empty if nothing points to a change.
func (c Change) Effects() (effects []string) {
	add := func(format string, args ...any) { effects = append(effects, fmt.Sprintf(format, args...)) }
	switch {
	case c.returnsToBuiltIn():
		add("only the conversations in the built-in directory (%d) exist now, with the members that were stored there", len(c.BuiltIn))
		add("any other conversation has no access and takes no status until you create or import it; its members then see its stored statuses and runs")
	case c.leavesBuiltIn():
		add("the members, titles and categories in the built-in directory (%d conversations) are kept, but have no effect", len(c.BuiltIn))
	case c.Recorded == "":
		return nil
	}
	switch {
	case c.To.Kind == Token:
		add("a user has access only to what the token's claim %q lists", c.To.Token.ClaimName())
		if missing := missingCategories(c.BuiltIn, c.To.Token.AllCategories()); len(missing) > 0 {
			add("unless directory.custom_categories lists them, these categories are rejected: %q", missing)
		}
	case c.To.Elsewhere():
		add("a user has access only where the new directory gives it")
		add("links that were made with the kind kv do not work, and other links end permanently if the new directory lacks their conversation")
	}
	if c.Recorded == "" {
		add("this happened with the upgrade or before it, so earlier links do not work, and creating an id that was once deleted deletes its data; " +
			"to keep both, start once with the previous kind")
	}
	return effects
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
