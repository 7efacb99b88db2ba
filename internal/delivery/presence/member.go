package presence

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Member is a user who is present in a conversation, aggregated over all nodes.
type Member struct {
	User status.UserID `json:"user"`
	// Connections is the number of connections that have a subscription in the conversation, or
	// had one within the grace period.
	Connections int `json:"connections"`
	// Since is when the user's presence began, in UTC.
	Since time.Time `json:"since"`
}

// Departure identifies a user who is no longer present.
type Departure struct {
	User status.UserID `json:"user"`
}

// Announcement is the payload of presence.<c>. Joins holds absolute values, for users who
// arrived and users whose connection count changed. Applying the announcements in order
// reproduces the announcer's list.
type Announcement struct {
	// Version increases with every announcement of a conversation, and After is the version of
	// the previous one. A subscriber that last saw a different version has missed an
	// announcement, and can request the list from edge.<c>.presence.
	Version uint64 `json:"version"`
	After   uint64 `json:"after"`
	// Reset means that Joins starts a complete list, which may continue in the following
	// announcements. Users not in that list are not present. After is then 0.
	Reset  bool        `json:"reset,omitempty"`
	Joins  []Member    `json:"joins"`
	Leaves []Departure `json:"leaves"`
}

// byArrival orders members by the time they joined, and then by user.
func byArrival(a, b Member) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.User, b.User))
}

// diffMembers returns the joins and leaves that turn before into after.
func diffMembers(before, after map[status.UserID]Member) (joins []Member, leaves []Departure) {
	for u, m := range after {
		if old, ok := before[u]; !ok || old != m {
			joins = append(joins, m)
		}
	}
	for u := range before {
		if _, ok := after[u]; !ok {
			leaves = append(leaves, Departure{u})
		}
	}
	slices.SortFunc(joins, byArrival)
	slices.SortFunc(leaves, func(a, b Departure) int { return cmp.Compare(a.User, b.User) })
	return joins, leaves
}
