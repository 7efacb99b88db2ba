package revocation

import (
	"time"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Checker is List.Revoked.
type Checker interface {
	Revoked(user status.UserID, id string, issued time.Time) bool
}

// Reason returns the message for the client of a revoked token, or "" if the token is not revoked.
func Reason(c Checker, user status.UserID, id string, issued time.Time) string {
	if !c.Revoked(user, id, issued) {
		return ""
	}
	if issued.IsZero() && !credential.IsLink(user) && c.Revoked(user, "", issued) {
		return clienterr.ReasonRevokedWithoutTime
	}
	return clienterr.ReasonRevoked
}
