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
