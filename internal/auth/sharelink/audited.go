package sharelink

import (
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/protocol/credential"
)

// The records of release 0.9 and earlier do not name their key, and some links have no record. The audit
// log names the key of every link, for longer than a link lasts.

const expiryPrefix = "expires at "

// AuditReason returns the reason of the audit record for a new link.
func (l Link) AuditReason() string { return expiryPrefix + l.ExpiresAt.Format(time.RFC3339) }

// endAudited ends the links of a revoked key that only the audit log connects with it.
func (l *Links) endAudited(ctx context.Context, key string) error {
	audited, err := l.deps.AuditedLinks(ctx, key)
	if err != nil {
		return err
	}
	var recorded []revocation.Link
	for _, made := range audited {
		id, isLink := credential.LinkOf(made.User)
		expires, err := time.Parse(time.RFC3339, strings.TrimPrefix(made.Reason, expiryPrefix))
		if !isLink || err == nil && time.Now().After(expires) {
			continue
		}
		switch record, isRecorded := l.deps.Records.Link(id); {
		case !isRecorded:
			if err := l.revokeUser(ctx, made.User, key); err != nil {
				return err
			}
		case record.Maker.Name == "" && record.End == "":
			recorded = append(recorded, record)
		}
	}
	return l.endAll(ctx, revocation.LinkRevoked, recorded, keyRevokedReason(key))
}
