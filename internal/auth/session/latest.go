package session

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

const latestPrefix = "latest."

// OwnLatest is a subject for the logged-in user's latest feed. Any label may follow it.
const OwnLatest = latestPrefix + "@"

// IsLatest reports whether the subject asks for a latest feed, validly or not.
func IsLatest(subject string) bool { return strings.HasPrefix(subject, latestPrefix) }

// LatestCategories returns the categories of latest.<user>.<category,category>, and nil
// for latest.<user>.
func LatestCategories(subject string) ([]status.Category, error) {
	_, list, ok := strings.Cut(strings.TrimPrefix(subject, latestPrefix), ".")
	if !ok {
		return nil, nil
	}
	var all []status.Category
	for name := range strings.SplitSeq(list, ",") {
		c, err := status.ParseCategory(name)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// canSubscribeLatest implements CanSubscribe for a latest feed. Only the user's own feed is
// allowed, even if the JWT has a wildcard, and every form of the subject needs the permission
// latest.<user>.
func (g *Grant) canSubscribeLatest(subject, queue string) bool {
	own := status.LatestSubject(g.User)
	isOwn := subject == own || strings.HasPrefix(subject, own+".") || strings.HasPrefix(subject, OwnLatest)
	return isOwn && queue == "" && !strings.ContainsAny(subject, "*>") && g.sub.subscribe(own, "")
}
