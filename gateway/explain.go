package gateway

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/status"
)

// Evidence provides the data that Explain needs in addition to the gateway's own state.
type Evidence struct {
	// Conversation returns the directory entry, or an error wrapping directory.ErrNotFound. It
	// is nil if the directory exposes only access checks and categories.
	Conversation func(context.Context, status.ConversationID) (directory.Conversation, error)
	// Grant returns the grant that the callout would issue to the user now. A denial is a
	// *session.Denial.
	Grant clientconn.PreviewFunc
	// Blocked returns the denial for a blocked user, or nil. TokensSince returns the earliest
	// accepted issue time for the user's tokens, or zero if there is none.
	Blocked     func(status.UserID) *session.Denial
	TokensSince func(status.UserID) time.Time
}

// Explain reports whether a SUB or PUB would be allowed now and why, using the same code as the
// real decision. It has no side effects. It returns an error if the evidence cannot be read.
func (g *Gateway) Explain(ctx context.Context, q session.Question, ev Evidence) (session.Explanation, error) {
	if q.Action == "" {
		q.Action = session.Subscribe
		if access.IsRequest(q.Subject) || strings.HasPrefix(q.Subject, "gateway.") {
			q.Action = session.Publish
		}
	}
	x := &explainer{gateway: g, ev: ev, sessions: g.hub.LoggedIn(q.User)}
	x.Question = q
	if x.explainRevocation() {
		return x.Explanation, nil
	}
	for _, step := range []func(context.Context) error{x.explainUser, x.explainMembership, x.explainGrant, x.explainLimits} {
		if err := step(ctx); err != nil {
			return session.Explanation{}, err
		}
	}
	x.explainDecision()
	return x.Explanation, nil
}

// explainer builds a session.Explanation step by step.
type explainer struct {
	session.Explanation
	gateway  *Gateway
	ev       Evidence
	sessions []*clientconn.Session
	next     clientconn.Outcome // the outcome for a future connection
}

func (x *explainer) add(name, from, format string, args ...any) {
	x.Steps = append(x.Steps, session.Step{Name: name, From: from, Found: fmt.Sprintf(format, args...)})
}

func (x *explainer) explainUser(context.Context) error {
	if len(x.sessions) == 0 {
		x.add("user", "connections on this node", "%q is not connected: the steps below apply to the next connection", x.User)
		return nil
	}
	var parts []string
	for _, b := range x.sessions {
		parts = append(parts, fmt.Sprintf("%v from %s", b.SessionID(), b.Remote().Addr().Unmap()))
	}
	x.add("user", "connections on this node", "%q has %d: %s", x.User, len(x.sessions), strings.Join(parts, ", "))
	return nil
}

// explainRevocation adds the user's revocations and reports whether the user is blocked. If so,
// it also adds the decision: a blocked user's connections are closed or about to be.
func (x *explainer) explainRevocation() bool {
	const from = "blocked users and revoked tokens"
	if blocked := x.ev.Blocked(x.User); blocked != nil {
		x.Answer = clienterr.CloseDenied(blocked.Reason).TaggedErr()
		x.add("revocation", from, "%q is blocked: logins are denied and open connections are closed", x.User)
		x.add("verdict", "the steps above", "refused: %s", x.Answer)
		return true
	}
	if since := x.ev.TokensSince(x.User); !since.IsZero() {
		x.add("revocation", from, "tokens of %q issued before %s are revoked: a login needs a newer token", x.User, since.UTC().Format(time.RFC3339Nano))
	}
	return false
}

func (x *explainer) explainMembership(ctx context.Context) error {
	id, ok := status.ConversationOf(x.Subject)
	if !ok {
		x.add("membership", "the subject", "the subject does not name a single conversation, so membership is not checked")
		return nil
	}
	if x.ev.Conversation == nil {
		return x.explainExternalMembership(ctx, id)
	}
	from := fmt.Sprintf("directory entry %q", id)
	c, err := x.ev.Conversation(ctx, id)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		x.add("membership", from, "there is no conversation %q", id)
		return nil
	case err != nil:
		return err
	case x.User == c.Owner:
		x.add("membership", from, "%q owns %q%s", x.User, id, x.unknownCategoryWarning(id, c.AllCategories()))
	case c.Admits(x.User):
		x.add("membership", from, "%q is a member of %q, which %q owns%s", x.User, id, c.Owner, x.unknownCategoryWarning(id, c.AllCategories()))
	default:
		x.add("membership", from, "%q is not a member of %q, which %q owns; the client gets the same error as for an unknown conversation", x.User, id, c.Owner)
	}
	return nil
}

// explainExternalMembership is explainMembership for a directory that does not expose its
// entries.
func (x *explainer) explainExternalMembership(ctx context.Context, id status.ConversationID) error {
	const from = "external directory"
	admitted, err := x.gateway.deps.Directory.Admits(ctx, id, x.User)
	if err != nil {
		return status.ErrUnavailable.Withf("the directory is unavailable, so access of %q to %q cannot be checked: try again", x.User, id)
	}
	if !admitted {
		x.add("membership", from, "%q may not see %q, or there is no such conversation; the client gets the same error in both cases", x.User, id)
		return nil
	}
	categories, err := x.gateway.deps.Directory.Categories(ctx, id)
	if err != nil {
		x.add("membership", from, "%q may see %q; its categories could not be read", x.User, id)
		return nil
	}
	x.add("membership", from, "%q may see %q%s", x.User, id, x.unknownCategoryWarning(id, categories))
	return nil
}

// unknownCategoryWarning returns a warning if the subject is allowed but names no category of
// the conversation.
func (x *explainer) unknownCategoryWarning(id status.ConversationID, categories []status.Category) string {
	name, ok := strings.CutPrefix(x.Subject, "status."+string(id)+".")
	if !ok || name == "*" || name == ">" {
		return ""
	}
	for _, known := range categories {
		if string(known) == name {
			return ""
		}
	}
	return fmt.Sprintf("; %q is not one of its categories, so nothing is ever published there", name)
}

// explainGrant evaluates the question for each connection and describes its grant.
func (x *explainer) explainGrant(ctx context.Context) error {
	if len(x.sessions) == 0 {
		grant, err := x.ev.Grant(ctx, x.User, session.AccessRequest{})
		if err != nil {
			return err
		}
		if x.next, err = x.simulate(ctx, grant, nil); err != nil {
			return err
		}
		x.addGrantStep("grant that the auth callout would issue now", "the next connection", x.next)
		return nil
	}
	for _, b := range x.sessions {
		grant := b.Grant()
		if grant == nil {
			continue
		}
		o, err := x.simulate(ctx, grant, b)
		if err != nil {
			return err
		}
		from := "current grant of the connection"
		if o.Joined {
			from = "current grant, extended as the auth callout would now"
		}
		x.addGrantStep(from, fmt.Sprintf("connection %v", b.SessionID()), o)
		x.Sessions = append(x.Sessions, session.Decision{ID: b.SessionID(), Allowed: !o.Refused.IsRefused(), Answer: x.errorText(o)})
		x.next = o
		x.addLimitsStep(fmt.Sprintf("connection %v", b.SessionID()), o)
	}
	return nil
}

func (x *explainer) addGrantStep(from, owner string, o clientconn.Outcome) {
	covers := "covers " + listConversations(o.Grant.Conversations)
	allows := "does not allow"
	if x.Action == session.Publish && o.Grant.CanPublish(x.Subject) || x.Action == session.Subscribe && o.Grant.CanSubscribe(x.Subject, x.Queue) {
		allows = "allows"
	}
	extended := ""
	if o.Joined {
		extended = " would be extended to this conversation; it then"
	}
	until := ""
	if !o.Grant.Expires.IsZero() {
		until = " until " + o.Grant.Expires.UTC().Format(time.RFC3339)
	}
	x.add("grant", from, "the grant of %s%s %s%s, and %s %s on %q", owner, extended, covers, until, allows, x.Action, x.Subject)
}

// listConversations formats at most ten ids.
func listConversations(ids []status.ConversationID) string {
	if len(ids) == 0 {
		return "no conversation"
	}
	const maxListed = 10
	var words []string
	for _, id := range ids[:min(maxListed, len(ids))] {
		words = append(words, fmt.Sprintf("%q", id))
	}
	if more := len(ids) - maxListed; more > 0 {
		words = append(words, fmt.Sprintf("%d more", more))
	}
	return strings.Join(words, ", ")
}

func (x *explainer) explainLimits(context.Context) error {
	if len(x.sessions) == 0 {
		x.addLimitsStep("the next connection", x.next)
	}
	return nil
}

func (x *explainer) addLimitsStep(owner string, o clientconn.Outcome) {
	var parts []string
	for _, u := range o.Usage {
		if u.Limit < 0 {
			parts = append(parts, fmt.Sprintf("%s %d, no limit", u.Name, u.Used))
			continue
		}
		dry := ""
		if u.DryRun {
			dry = " (not enforced)"
		}
		parts = append(parts, fmt.Sprintf("%s %d of %d%s", u.Name, u.Used, u.Limit, dry))
	}
	hit := "no limit reached"
	if o.Refused.Limit != "" {
		hit = fmt.Sprintf("%s limit reached", o.Refused.Limit)
	}
	x.add("limits", "counters on this node, limits from the grant and the settings", "%s: %s: %s", owner, strings.Join(parts, ", "), hit)
}

func (x *explainer) explainDecision() {
	x.Allowed, x.Answer = !x.next.Refused.IsRefused(), x.errorText(x.next)
	differ := false
	for _, v := range x.Sessions {
		differ = differ || v.Allowed != x.Sessions[0].Allowed
		if !v.Allowed && x.Allowed {
			x.Allowed, x.Answer = false, v.Answer
		}
	}
	switch {
	case differ:
		var refused []string
		for _, v := range x.Sessions {
			if !v.Allowed {
				refused = append(refused, fmt.Sprint(v.ID))
			}
		}
		x.add("verdict", "the steps above", "refused on connection %s, allowed on the others: %s", strings.Join(refused, ", "), x.Answer)
	case x.Allowed:
		x.add("verdict", "the steps above", "allowed")
	default:
		x.add("verdict", "the steps above", "refused: %s", x.Answer)
	}
}

// errorText returns the text of the -ERR that the client would receive.
func (x *explainer) errorText(o clientconn.Outcome) string {
	switch {
	case !o.Refused.IsRefused():
		return ""
	case x.Action == session.Publish:
		return clienterr.PubText(x.Subject, o.Refused.Tagged())
	}
	return clienterr.SubText(x.Subject, x.Queue, o.Refused.Tagged())
}

// simulate evaluates the operation on b, or on a future connection if b is nil.
func (x *explainer) simulate(ctx context.Context, grant *session.Grant, b *clientconn.Session) (clientconn.Outcome, error) {
	return x.gateway.hub.Simulate(ctx, x.Question, grant, b, x.ev.Grant)
}
