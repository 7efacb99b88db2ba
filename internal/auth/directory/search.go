package directory

import (
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// Search selects conversations. An empty field selects all.
type Search struct {
	Owner  status.UserID
	Member status.UserID // the owner or a member
	Text   string        // part of the id, the title, the owner or a member, in any letter case
}

// Matcher returns a function that reports whether the search selects a conversation.
func (s Search) Matcher() func(Conversation) bool {
	text := strings.ToLower(s.Text)
	has := func(in string) bool { return strings.Contains(strings.ToLower(in), text) }
	userHas := func(u status.UserID) bool { return has(string(u)) }
	return func(c Conversation) bool {
		if s.Owner != "" && c.Owner != s.Owner {
			return false
		}
		if s.Member != "" && !c.Admits(s.Member) {
			return false
		}
		return has(string(c.ID)) || has(c.Title) || userHas(c.Owner) || slices.ContainsFunc(c.Members, userHas)
	}
}
