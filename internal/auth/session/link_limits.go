package session

import (
	"encoding/hex"
	"fmt"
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

const linkRunPrefix = "link_run:"

// LinkRunTag returns the tag that limits a read-only link to one run and its steps. The id is encoded,
// because tags are converted to lower case.
func LinkRunTag(run string) string { return linkRunPrefix + hex.EncodeToString([]byte(run)) }

func linkRunOf(tags jwt.TagList) (string, error) {
	for _, tag := range tags {
		encoded, ok := strings.CutPrefix(tag, linkRunPrefix)
		if !ok {
			continue
		}
		run, err := hex.DecodeString(encoded)
		if err != nil || len(run) == 0 {
			return "", fmt.Errorf("the tag %q does not name a run in hexadecimal", tag)
		}
		return string(run), nil
	}
	return "", nil
}

// linkHides reports whether a subject names a category that the link does not have.
func (g *Grant) linkHides(subject string) bool {
	if g.linkCategories == nil || !strings.HasPrefix(subject, "status.") {
		return false
	}
	category := subject[strings.LastIndexByte(subject, '.')+1:]
	return category != "*" && category != ">" && !slices.Contains(g.linkCategories, category)
}
