package diagnosis

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

const (
	maxRefusals  = 20
	auditPeriod  = 24 * time.Hour
	auditTimeout = 10 * time.Second
)

// AuditSearch visits the records on a subject of an audit stream, newest first, back to a time. It
// reports whether it got that far.
type AuditSearch func(ctx context.Context, stream, subject string, since time.Time, visit func(Record)) (isComplete bool)

// Record is a stored audit record.
type Record struct {
	Seq uint64 `json:"seq"`
	audit.Record
}

func (r Record) lastTime() time.Time { return cmp.Or(r.Until, r.Time) }

func (r Record) reason() string { return clienterr.DeniedReason(r.Reason) }

func (r Record) code() clienterr.Code { return clienterr.CodeOf(r.reason()) }

// isUnattributedLogin excludes the failures of keys and webhooks, whose reasons have no code.
func (r Record) isUnattributedLogin() bool {
	isRefusal := r.Kind == audit.KindDenied || r.Kind == audit.KindLimited
	isAnonymous := r.User == "" && r.Actor == ""
	return isRefusal && isAnonymous && !r.DryRun && r.code() != ""
}

// refusalKind is what the repetitions of a refusal share.
type refusalKind struct {
	code         clienterr.Code
	origin       string
	conversation status.ConversationID
}

func (r Record) kind() refusalKind { return refusalKind{r.code(), r.Origin, r.Conversation} }

// findRefusals searches the audit log. The rest of a diagnosis is still useful while the log is
// unavailable, so a failure only marks the lists as partial.
func (d *Diagnosis) findRefusals(ctx context.Context, search AuditSearch) {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	d.Refusals = []Record{}
	d.Unattributed = []Record{}
	seen := map[refusalKind]bool{} // a flood of one kind must not hide the others
	visit := func(r Record) {
		switch {
		case r.User == d.User && cmp.Or(r.Conversation, d.Conversation) == d.Conversation:
			d.Refusals = append(d.Refusals, r)
		case r.User == d.User:
			d.elsewhere = append(d.elsewhere, r)
		case r.isUnattributedLogin() && !seen[r.kind()]:
			seen[r.kind()] = true
			d.Unattributed = append(d.Unattributed, r)
		}
	}
	for _, source := range []struct{ stream, subject string }{
		{"AUDIT", "audit.*"},
		{"AUDIT_ADMIN", "audit.admin." + string(audit.KindKicked)},
		{"AUDIT_ADMIN", "audit.admin." + string(audit.KindRevoked)},
	} {
		if !search(ctx, source.stream, source.subject, time.Now().Add(-auditPeriod), visit) {
			d.Partial = true
		}
	}
	d.Refusals = newest(d.Refusals)
	d.Unattributed = newest(d.Unattributed)
}

func newest(records []Record) []Record {
	slices.SortStableFunc(records, func(a, b Record) int { return b.lastTime().Compare(a.lastTime()) })
	return records[:min(len(records), maxRefusals)]
}
