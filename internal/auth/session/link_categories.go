package session

import (
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
)

// LinkCategoryTag precedes each category to which a read-only link is limited. The tags act like a deny
// rule for every other category, including later ones, which permissions cannot express.
const LinkCategoryTag = "link_category:"

func linkCategoriesOf(tags jwt.TagList) (categories []string) {
	for _, tag := range tags {
		if category, ok := strings.CutPrefix(tag, LinkCategoryTag); ok {
			categories = append(categories, strings.Clone(category))
		}
	}
	return categories
}

// linkHides reports whether a subject names a category that the link does not have.
func (g *Grant) linkHides(subject string) bool {
	if g.linkCategories == nil || !strings.HasPrefix(subject, "status.") {
		return false
	}
	category := subject[strings.LastIndexByte(subject, '.')+1:]
	return category != "*" && category != ">" && !slices.Contains(g.linkCategories, category)
}
