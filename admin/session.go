package admin

import (
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// MaxReasonBytes is the maximum length of a kick reason, which must fit in a close frame
// (RFC 6455, section 5.5).
const MaxReasonBytes = 123

// SessionsRequest asks for one page of sessions.
type SessionsRequest struct {
	User status.UserID `json:"user,omitempty"` // empty means all users
	// After maps each node to its highest session number on the previous pages.
	After map[string]uint64 `json:"after,omitempty"`
	Limit int               `json:"limit,omitempty"` // at most 1,000, which is the default
}

// SessionsResponse is one page of sessions. It may be shorter than the limit even if More is
// true.
type SessionsResponse struct {
	Sessions []session.Info `json:"sessions"` // ordered by node and number
	More     bool           `json:"more,omitempty"`
	Silent   []string       `json:"silent,omitempty"` // nodes that did not reply
}

// KickRequest ends the sessions of a user.
type KickRequest struct {
	User status.UserID `json:"user"`
	// Reason is sent to the clients in the close frame, and is limited to MaxReasonBytes. The
	// default is "connection ended by an operator: reconnect".
	Reason string `json:"reason,omitempty"`
}

// KickResponse reports how many sessions were closed.
type KickResponse struct {
	User   status.UserID `json:"user"`
	Kicked int           `json:"kicked"`
	// Silent lists the nodes that did not reply. The user's sessions on them may still be open.
	Silent []string `json:"silent,omitempty"`
}
