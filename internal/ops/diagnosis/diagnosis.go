// Package diagnosis explains why a user does not receive a conversation's statuses. It combines
// operations of the admin service with the audit log and the stream, for both the admin HTTP API, which
// serves the console, and `statuswire why`.
package diagnosis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

const maxSessions = 100

// slowBacklogBytes is the queue size that indicates a slow reader rather than a write in
// progress.
const slowBacklogBytes = 16 << 10

// Question names what a user should receive.
type Question struct {
	User         status.UserID
	Conversation status.ConversationID
	Category     status.Category           // empty for all
	Claim        *credential.Conversations // as in session.Question
	ClaimIssued  time.Time                 // the same
}

// Subject returns what the user would subscribe to.
func (q Question) Subject() string {
	if q.Category == "" {
		return status.ConversationSubjects(q.Conversation)
	}
	return status.Subject(q.Conversation, q.Category)
}

// Sources are what a diagnosis reads. All are required.
type Sources struct {
	// Request calls an operation of the admin service, and decodes its reply.
	Request func(operation string, request map[string]any, reply any) error
	Audit   AuditSearch
	Last    LastStored
}

// Diagnosis explains whether a user receives the statuses of a conversation.
type Diagnosis struct {
	User         status.UserID         `json:"user"`
	Conversation status.ConversationID `json:"conversation"`
	Finding      string                `json:"finding"`
	Summary      string                `json:"summary"`
	Causes       []Cause               `json:"causes"`
	Access       session.Explanation   `json:"access"`
	Delivery     Delivery              `json:"delivery,omitzero"`

	Block         *revocation.Entry `json:"block,omitempty"`
	RevokedBefore time.Time         `json:"tokens_revoked_before,omitzero"`

	Sessions []Session      `json:"sessions"`
	Limits   []session.Step `json:"limits"`
	Refusals []Record       `json:"refusals"`
	// Unattributed has the refused logins whose user is unknown.
	Unattributed []Record `json:"unattributed_refusals"`
	// Partial is true if the audit log could not be searched for the whole period.
	Partial bool     `json:"refusals_partial,omitempty"`
	Silent  []string `json:"silent,omitempty"`

	elsewhere []Record // the user's refusals in other conversations
}

// Session is one of the user's connections.
type Session struct {
	session.Info
	Subscribed bool `json:"subscribed"`
}

// subscriptionsTo returns the subscriptions that overlap the subject.
func (s Session) subscriptionsTo(subject string) []session.Subscription {
	return slices.DeleteFunc(slices.Clone(s.Subscriptions), func(sub session.Subscription) bool {
		return !natsproto.Matches(sub.Subject, subject) && !natsproto.Matches(subject, sub.Subject)
	})
}

// Run changes nothing. Its errors are those of Sources.Request.
func Run(ctx context.Context, from Sources, q Question) (*Diagnosis, error) {
	d := &Diagnosis{User: q.User, Conversation: q.Conversation, Limits: []session.Step{}}
	subject := q.Subject()
	if err := from.Request("user.show", map[string]any{"user": d.User}, d); err != nil {
		return nil, err
	}
	why := map[string]any{"user": d.User, "subject": subject}
	if q.Claim != nil {
		why["claim"] = q.Claim
	}
	if !q.ClaimIssued.IsZero() {
		why["claim_issued"] = q.ClaimIssued
	}
	if err := from.Request("why", why, &d.Access); err != nil {
		return nil, err
	}
	if err := from.Request("session.list", map[string]any{"user": d.User, "limit": maxSessions}, d); err != nil {
		return nil, err
	}
	d.Silent = slices.Compact(slices.Sorted(slices.Values(append(d.Silent, d.Access.Silent...))))
	for i, s := range d.Sessions {
		d.Sessions[i].Subscribed = len(s.subscriptionsTo(subject)) > 0
	}
	for _, step := range d.Access.Steps {
		if step.Name == "limits" {
			d.Limits = append(d.Limits, step)
		}
	}
	d.findRefusals(ctx, from.Audit)
	d.Finding, d.Summary = d.conclude()
	d.findCauses(from)
	d.followDelivery(ctx, from, subject)
	if len(d.Silent) > 0 {
		d.Summary += " Connections on " + strings.Join(d.Silent, ", ") + " are unknown, because there was no answer."
	}
	return d, nil
}

// conclude returns the first reason why statuses may not reach the user. An existing
// subscription takes precedence over the access decision, which applies only to new
// subscriptions.
func (d *Diagnosis) conclude() (finding, summary string) {
	var subscribed, backlog int
	for _, s := range d.Sessions {
		if s.Subscribed {
			subscribed++
			backlog = max(backlog, s.QueueBytes)
		}
	}
	switch {
	case d.Block != nil:
		return "blocked", fmt.Sprintf("%s is blocked and cannot log in.", d.User)
	case backlog >= slowBacklogBytes:
		return "backlog", fmt.Sprintf("%s is subscribed but reads slowly: %d bytes are queued, and low-priority statuses may be dropped.", d.User, backlog)
	case subscribed > 0:
		return "subscribed", fmt.Sprintf("%s is subscribed on %d of %d connections. If a status is missing, check that it is in the history and that the client's categories and priority filter include it.", d.User, subscribed, len(d.Sessions))
	case d.Access.NeedsToken:
		return "not_connected", fmt.Sprintf("%s is not connected, and only a token can show whether they have access. Check one with `statuswire why --token`.", d.User)
	case !d.Access.Allowed:
		return "refused", fmt.Sprintf("%s may not subscribe to %s: %s.", d.User, d.Access.Subject, d.whyRefused())
	case len(d.Sessions) > 0:
		return "not_subscribed", fmt.Sprintf("%s has access and is connected, but has not subscribed to %s.", d.User, d.Access.Subject)
	case !d.RevokedBefore.IsZero():
		return "not_connected", fmt.Sprintf("%s has access but is not connected. Tokens issued before %s are revoked, so the client needs a newer one, with the claim iat.", d.User, d.RevokedBefore.Format(time.RFC3339))
	}
	return "not_connected", fmt.Sprintf("%s has access but is not connected.", d.User)
}

// whyRefused explains a refusal. Clients get the same error for an unknown conversation as for one
// without access, so in that case the membership step says more.
func (d *Diagnosis) whyRefused() string {
	var found []string
	for _, step := range d.Access.Steps {
		if step.Name == "membership" && !slices.Contains(found, step.Found) {
			found = append(found, step.Found)
		}
	}
	if len(found) > 0 && d.isRefusedAsNotTheirs() {
		return strings.Join(found, "; ")
	}
	return d.Access.Answer
}
