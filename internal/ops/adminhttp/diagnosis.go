package adminhttp

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// Limits of a diagnosis.
const (
	diagnosisSessions     = 100
	diagnosisRefusals     = 20
	diagnosisMaxScanned   = 20_000
	diagnosisPeriod       = 24 * time.Hour
	diagnosisAuditTimeout = 10 * time.Second
)

// slowBacklogBytes is the queue size that indicates a slow reader rather than a write in
// progress.
const slowBacklogBytes = 16 << 10

// diagnosis explains whether a user receives the statuses of a conversation.
type diagnosis struct {
	User         status.UserID         `json:"user"`
	Conversation status.ConversationID `json:"conversation"`
	Finding      string                `json:"finding"`
	Summary      string                `json:"summary"`
	Access       session.Explanation   `json:"access"`

	Block         *revocation.Entry `json:"block,omitempty"`
	RevokedBefore time.Time         `json:"tokens_revoked_before,omitzero"`

	Sessions []diagnosedSession `json:"sessions"`
	Limits   []session.Step     `json:"limits"`
	Refusals []storedRecord     `json:"refusals"`
	// Partial is true if the audit log could not be searched for the whole period.
	Partial bool     `json:"refusals_partial,omitempty"`
	Silent  []string `json:"silent,omitempty"`
}

type diagnosedSession struct {
	session.Info
	Subscribed bool `json:"subscribed"`
}

// diagnose combines operations, each of which the key must be allowed to call.
func diagnose(c *call) error {
	for _, operation := range []string{"user.show", "session.list", directGet + "AUDIT", directGet + "AUDIT_ADMIN"} {
		if err := c.authorize(operation); err != nil {
			return err
		}
	}
	id, subject, err := c.diagnosedSubject()
	if err != nil {
		return err
	}
	d := diagnosis{User: status.UserID(c.query["user"]), Conversation: id, Limits: []session.Step{}}
	if err := c.request("user.show", fields{"user": d.User}, &d); err != nil {
		return err
	}
	if err := c.request("why", fields{"user": d.User, "subject": subject}, &d.Access); err != nil {
		return err
	}
	if err := c.request("session.list", fields{"user": d.User, "limit": diagnosisSessions}, &d); err != nil {
		return err
	}
	d.Silent = slices.Compact(slices.Sorted(slices.Values(append(d.Silent, d.Access.Silent...))))
	for i, s := range d.Sessions {
		d.Sessions[i].Subscribed = slices.ContainsFunc(s.Subscriptions, func(sub session.Subscription) bool {
			return natsproto.Matches(sub.Subject, subject) || natsproto.Matches(subject, sub.Subject)
		})
	}
	for _, step := range d.Access.Steps {
		if step.Name == "limits" {
			d.Limits = append(d.Limits, step)
		}
	}
	c.findRefusals(&d)
	d.Finding, d.Summary = d.conclude()
	if len(d.Silent) > 0 {
		d.Summary += " Connections on " + strings.Join(d.Silent, ", ") + " are unknown, because there was no answer."
	}
	return c.r.Reply(http.StatusOK, d)
}

func (c *call) diagnosedSubject() (status.ConversationID, string, error) {
	id, err := status.ParseConversationID(c.query["conversation"])
	if err != nil {
		return "", "", status.ErrBadRequest.Withf("parameter conversation: %v", err)
	}
	name, ok := c.query["category"]
	if !ok {
		return id, status.ConversationSubjects(id), nil
	}
	category, err := status.ParseCategory(name)
	if err != nil {
		return "", "", status.ErrBadRequest.Withf("parameter category: %v", err)
	}
	return id, status.Subject(id, category), nil
}

// findRefusals searches the audit log. The rest of a diagnosis is still useful while the log is
// unavailable, so a failure only marks the list as partial.
func (c *call) findRefusals(d *diagnosis) {
	ctx, cancel := context.WithTimeout(c.r.Context(), diagnosisAuditTimeout)
	defer cancel()
	d.Refusals = []storedRecord{}
	recent := period{since: time.Now().Add(-diagnosisPeriod)}
	for _, source := range [][2]string{
		{"AUDIT", "audit.*"},
		{"AUDIT_ADMIN", "audit.admin." + string(audit.KindKicked)},
		{"AUDIT_ADMIN", "audit.admin." + string(audit.KindRevoked)},
	} {
		found := 0
		next, err := scan{c.api.deps.Conn, source[0], source[1], recent, diagnosisMaxScanned, nil}.backward(ctx, 0, func(m message) bool {
			if r, ok := decodeRecord(m, string(d.User)); ok && r.User == d.User && cmp.Or(r.Conversation, d.Conversation) == d.Conversation {
				d.Refusals = append(d.Refusals, r)
				found++
			}
			return found < diagnosisRefusals
		})
		d.Partial = d.Partial || err != nil || next > 0 && found < diagnosisRefusals
	}
	slices.SortStableFunc(d.Refusals, func(a, b storedRecord) int {
		return cmp.Or(b.Until, b.Time).Compare(cmp.Or(a.Until, a.Time))
	})
	d.Refusals = d.Refusals[:min(len(d.Refusals), diagnosisRefusals)]
}

// conclude returns the first reason why statuses may not reach the user. An existing
// subscription takes precedence over the access decision, which applies only to new
// subscriptions.
func (d *diagnosis) conclude() (finding, summary string) {
	subscribed, backlog := 0, 0
	for _, s := range d.Sessions {
		if s.Subscribed {
			subscribed, backlog = subscribed+1, max(backlog, s.QueueBytes)
		}
	}
	switch {
	case d.Block != nil:
		return "blocked", fmt.Sprintf("%s is blocked and cannot log in.", d.User)
	case backlog >= slowBacklogBytes:
		return "backlog", fmt.Sprintf("%s is subscribed but reads slowly: %d bytes are queued, and low-priority statuses may be dropped.", d.User, backlog)
	case subscribed > 0:
		return "subscribed", fmt.Sprintf("%s is subscribed on %d of %d connections. If a status is missing, check that it is in the history and that the client's categories and priority filter include it.", d.User, subscribed, len(d.Sessions))
	case !d.Access.Allowed:
		return "refused", fmt.Sprintf("%s may not subscribe to %s: %s.", d.User, d.Access.Subject, d.cause())
	case len(d.Sessions) > 0:
		return "not_subscribed", fmt.Sprintf("%s has access and is connected, but has not subscribed to %s.", d.User, d.Access.Subject)
	case !d.RevokedBefore.IsZero():
		return "not_connected", fmt.Sprintf("%s has access but is not connected. Tokens issued before %s are revoked, so the client needs a newer one.", d.User, d.RevokedBefore.Format(time.RFC3339))
	}
	return "not_connected", fmt.Sprintf("%s has access but is not connected.", d.User)
}

// cause explains a refusal. Clients get the same error for an unknown conversation as for one
// without access, so in that case the membership step says more.
func (d *diagnosis) cause() string {
	i := slices.IndexFunc(d.Access.Steps, func(s session.Step) bool { return s.Name == "membership" })
	if i >= 0 && strings.Contains(d.Access.Answer, "not_theirs") {
		return d.Access.Steps[i].Found
	}
	return d.Access.Answer
}
