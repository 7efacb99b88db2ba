package admin

import (
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/status"
)

// BlockRequest blocks or unblocks a user.
type BlockRequest struct {
	User    status.UserID `json:"user"`
	Reason  string        `json:"reason,omitempty"`  // for operators and the audit log; unused for unblock
	Message string        `json:"message,omitempty"` // sent to the user's clients; unused for unblock
}

// RevocationResponse is the reply of user.block and token.revoke.
type RevocationResponse struct {
	Revocation revocation.Entry `json:"revocation"`
}

// GivenBackResponse is the reply of user.unblock and token.restore. Was reports whether the
// block or revocation existed.
type GivenBackResponse struct {
	Was bool `json:"was"`
}

// RevocationsRequest requests one page of blocks or revocations.
type RevocationsRequest struct {
	After revocation.Entry `json:"after,omitzero"` // last entry on the previous page
	Limit int              `json:"limit,omitempty"`
}

// RevocationsResponse is one page of entries. It may be shorter than the limit even if More is
// true.
type RevocationsResponse struct {
	Revocations []revocation.Entry `json:"revocations"`
	More        bool               `json:"more,omitempty"`
}
