package credential

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

// LinkIDLength is the length of a read-only link's id.
const LinkIDLength = 32

const linkUserPrefix = "statuswire-link:"

// LinkUser returns the user whom the grants of a read-only link name. See package sharelink.
func LinkUser(id string) status.UserID { return status.UserID(linkUserPrefix + id) }

// LinkOf reverses LinkUser.
func LinkOf(u status.UserID) (id string, ok bool) {
	id, ok = strings.CutPrefix(string(u), linkUserPrefix)
	return id, ok && len(id) == LinkIDLength
}

// IsLink reports whether the user stands for a read-only link.
func IsLink(u status.UserID) bool {
	_, ok := LinkOf(u)
	return ok
}

const unrecordedLinksPrefix = "statuswire-links:"

// UnrecordedLinksUser returns the user whose revocation ends those links of a conversation that have no
// record, such as the links of release 0.6.
func UnrecordedLinksUser(c status.ConversationID) status.UserID {
	return status.UserID(unrecordedLinksPrefix + c)
}

// UnrecordedLinksOf reverses UnrecordedLinksUser.
func UnrecordedLinksOf(u status.UserID) (status.ConversationID, bool) {
	c, ok := strings.CutPrefix(string(u), unrecordedLinksPrefix)
	return status.ConversationID(c), ok
}
