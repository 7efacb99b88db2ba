package limit

import "fmt"

// CheckWildcard returns an error if a wildcard over that many categories exceeds the limit, which is 0 if
// wildcards are exempt. The text follows the name of what has the categories.
func CheckWildcard(categories, limit int) error {
	if limit <= 0 || categories <= limit {
		return nil
	}
	return fmt.Errorf("has %d categories, and a connection may subscribe to %d of them, so status.<conversation>.* is refused: "+
		"raise limits.%s and limits.%s, or remove limits.count_wildcards", categories, limit, CategoriesPerConversation, Categories)
}

// categoryUse is what a subscription asks of the limits on categories.
type categoryUse struct{ total, inConversation, added int }

// namedUse counts only named categories. op was just added, and newPairs is how many categories that added.
func (m *Meter) namedUse(op SubOp, newPairs int) categoryUse {
	if op.Category == Wildcard || newPairs == 0 {
		return categoryUse{}
	}
	use := categoryUse{added: 1}
	for p, refs := range m.pairs {
		if refs.literals == 0 || p == (pair{op.Conversation, op.Category}) {
			continue
		}
		use.total++
		if p.conversation == op.Conversation {
			use.inConversation++
		}
	}
	return use
}
