package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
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
	// DeletedUntil returns the time of an id's last deletion, or zero. It is required if tokens give access.
	DeletedUntil func(status.ConversationID) time.Time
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
	if q.Claim != nil {
		x.Claim = new(q.Claim.IssuedBy(q.ClaimIssued))
		x.sessions = slices.DeleteFunc(x.sessions, func(s *clientconn.Session) bool { return !x.hasClaim(s) })
	}
	if x.explainRevocation() {
		return x.Explanation, nil
	}
	for _, step := range []func(context.Context) error{x.explainUser, x.explainMembership, x.explainGrant, x.explainLimits} {
		if err := step(ctx); err != nil {
			return session.Explanation{}, err
		}
		if x.NeedsToken {
			x.add("verdict", "the steps above", "unknown: ask while the user is connected, or name a token instead of the user")
			return x.Explanation, nil
		}
	}
	x.explainDecision()
	return x.Explanation, nil
}

// explainer builds a session.Explanation step by step.
type explainer struct {
	session.Explanation
	gateway   *Gateway
	ev        Evidence
	sessions  []*clientconn.Session
	evaluated []evaluated        // the sessions that have a grant
	next      clientconn.Outcome // the outcome for a future connection
}

func (e *explainer) add(name, from, format string, args ...any) {
	e.Steps = append(e.Steps, session.Step{Name: name, From: from, Found: fmt.Sprintf(format, args...)})
}

func (e *explainer) explainUser(context.Context) error {
	if len(e.sessions) == 0 {
		e.add("user", "connections on this node", "%q is not connected: the steps below apply to the next connection", e.User)
		return nil
	}
	var parts []string
	for _, b := range e.sessions {
		parts = append(parts, fmt.Sprintf("%v from %s", b.SessionID(), b.Remote().Addr().Unmap()))
	}
	e.add("user", "connections on this node", "%q has %d: %s", e.User, len(e.sessions), strings.Join(parts, ", "))
	return nil
}

// explainRevocation adds the user's revocations and reports whether the user is blocked. If so,
// it also adds the decision: a blocked user's connections are closed or about to be.
func (e *explainer) explainRevocation() bool {
	const from = "blocked users and revoked tokens"
	if blocked := e.ev.Blocked(e.User); blocked != nil {
		e.Answer = clienterr.CloseDenied(blocked.Reason).TaggedErr()
		e.add("revocation", from, "%q is blocked: logins are denied and open connections are closed", e.User)
		e.add("verdict", "the steps above", "refused: %s", e.Answer)
		return true
	}
	if since := e.ev.TokensSince(e.User); !since.IsZero() {
		e.add("revocation", from, "tokens of %q issued before %s are revoked: a login needs a newer token, with the claim iat", e.User, since.UTC().Format(time.RFC3339Nano))
	}
	return false
}

func (e *explainer) explainMembership(ctx context.Context) error {
	id, ok := status.ConversationOf(e.Subject)
	if !ok {
		e.add("membership", "the subject", "the subject does not name a single conversation, so membership is not checked")
		return nil
	}
	if credential.IsLink(e.User) {
		e.add("membership", "the user id", "%q is a read-only link, which needs no membership in its own conversation", e.User)
		return nil
	}
	if e.ev.Conversation == nil {
		return e.explainExternalMembership(ctx, id)
	}
	from := fmt.Sprintf("directory entry %q", id)
	c, err := e.ev.Conversation(ctx, id)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		e.add("membership", from, "there is no conversation %q", id)
		return nil
	case err != nil:
		return err
	case e.User == c.Owner:
		e.add("membership", from, "%q owns %q%s", e.User, id, e.unknownCategoryWarning(id, c.AllCategories()))
	case c.Admits(e.User):
		e.add("membership", from, "%q is a member of %q, which %q owns%s", e.User, id, c.Owner, e.unknownCategoryWarning(id, c.AllCategories()))
	default:
		e.add("membership", from, "%q is not a member of %q, which %q owns; the client gets the same error as for an unknown conversation", e.User, id, c.Owner)
	}
	return nil
}

// explainExternalMembership is explainMembership for a directory that does not expose its
// entries.
func (e *explainer) explainExternalMembership(ctx context.Context, id status.ConversationID) error {
	const from = "external directory"
	admitted, err := e.gateway.deps.Directory.Admits(ctx, id, e.User)
	if errors.Is(err, directory.ErrNeedsToken) {
		return e.explainClaims(ctx, id)
	}
	if err != nil {
		return status.ErrUnavailable.Withf("the directory is unavailable, so access of %q to %q cannot be checked: try again", e.User, id)
	}
	if !admitted {
		e.add("membership", from, "%q may not see %q, or there is no such conversation; the client gets the same error in both cases", e.User, id)
		return nil
	}
	categories, err := e.gateway.deps.Directory.Categories(ctx, id)
	if err != nil {
		e.add("membership", from, "%q may see %q; its categories could not be read", e.User, id)
		return nil
	}
	e.add("membership", from, "%q may see %q%s", e.User, id, e.unknownCategoryWarning(id, categories))
	return nil
}

// unknownCategoryWarning returns a warning if the subject is allowed but names no category of
// the conversation.
func (e *explainer) unknownCategoryWarning(id status.ConversationID, categories []status.Category) string {
	name, ok := strings.CutPrefix(e.Subject, "status."+string(id)+".")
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
func (e *explainer) explainGrant(ctx context.Context) error {
	if len(e.sessions) == 0 {
		ctx = credential.With(ctx, e.Claim)
		grant, err := e.ev.Grant(ctx, e.User, session.AccessRequest{})
		if err != nil {
			return err
		}
		if e.next, err = e.simulate(ctx, grant, nil); err != nil {
			return err
		}
		e.addGrantStep("grant that the auth callout would issue now", "the next connection", e.next)
		return nil
	}
	for _, b := range e.sessions {
		grant := b.Grant()
		if grant == nil {
			continue
		}
		o, err := e.simulate(ctx, grant, b)
		if err != nil {
			return err
		}
		e.Sessions = append(e.Sessions, session.Decision{ID: b.SessionID(), Allowed: !o.Refused.IsRefused(), Answer: e.errorText(o)})
		e.next = o
		e.evaluated = append(e.evaluated, evaluated{b, o})
	}
	for _, group := range groupBy(e.evaluated, func(c evaluated) string { return e.describeGrant(c.outcome, time.Time{}) }) {
		from := "current grant of the connection"
		if group[0].outcome.Joined {
			from = "current grant, extended as the auth callout would now"
		}
		first := slices.MinFunc(group, func(a, b evaluated) int { return a.outcome.Grant.Expires.Compare(b.outcome.Grant.Expires) })
		e.addGrantStep(from, nameConnections(group), first.outcome)
	}
	return nil
}

func (e *explainer) isAllowedBy(grant *session.Grant) bool {
	switch e.Action {
	case session.Publish:
		return grant.CanPublish(e.Subject)
	case session.Subscribe:
		return grant.CanSubscribe(e.Subject, e.Queue)
	}
	return false
}

func (e *explainer) addGrantStep(from, owner string, o clientconn.Outcome) {
	e.add("grant", from, "the grant of %s%s", owner, e.describeGrant(o, o.Grant.Expires))
}

// describeGrant returns the rest of a sentence about the grant. expires may be zero.
func (e *explainer) describeGrant(o clientconn.Outcome, expires time.Time) string {
	covers := "covers " + listConversations(o.Grant.Conversations)
	if o.Grant.LinkRun != "" {
		covers = fmt.Sprintf("covers only the run %q with its steps, in %s", o.Grant.LinkRun, listConversations(o.Grant.Conversations))
	}
	allows := "does not allow"
	if e.isAllowedBy(o.Grant) {
		allows = "allows"
	}
	extended := ""
	if o.Joined {
		extended = " would be extended to this conversation; it then"
	}
	until := ""
	if !expires.IsZero() {
		until = " until " + expires.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("%s %s%s, and %s %s on %q", extended, covers, until, allows, e.Action, e.Subject)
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

func (e *explainer) explainLimits(context.Context) error {
	if len(e.sessions) == 0 {
		e.addLimitsStep("the next connection", e.next)
	}
	for _, group := range groupBy(e.evaluated, describeLimits) {
		owner := nameConnections(group)
		if len(group) > 1 {
			owner += " uses at most"
		}
		e.addLimitsStep(owner, withHighestUsage(group))
	}
	return nil
}

func (e *explainer) addLimitsStep(owner string, o clientconn.Outcome) {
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
	e.add("limits", "counters on this node, limits from the grant and the settings", "%s: %s: %s", owner, strings.Join(parts, ", "), hit)
}

func (e *explainer) explainDecision() {
	e.Allowed = !e.next.Refused.IsRefused()
	e.Answer = e.errorText(e.next)
	differ := false
	for _, v := range e.Sessions {
		differ = differ || v.Allowed != e.Sessions[0].Allowed
		if !v.Allowed && e.Allowed {
			e.Allowed = false
			e.Answer = v.Answer
		}
	}
	switch {
	case differ:
		var refused []string
		for _, v := range e.Sessions {
			if !v.Allowed {
				refused = append(refused, fmt.Sprint(v.ID))
			}
		}
		e.add("verdict", "the steps above", "refused on connection %s, allowed on the others: %s", strings.Join(refused, ", "), e.Answer)
	case e.Allowed:
		e.add("verdict", "the steps above", "allowed")
	default:
		e.add("verdict", "the steps above", "refused: %s", e.Answer)
	}
}

// errorText returns the text of the -ERR that the client would receive.
func (e *explainer) errorText(o clientconn.Outcome) string {
	switch {
	case !o.Refused.IsRefused():
		return ""
	case e.Action == session.Publish:
		return o.Refused.PubText(e.Subject)
	}
	return o.Refused.SubText(e.Subject, e.Queue)
}

// simulate evaluates the operation on b, or on a future connection if b is nil.
func (e *explainer) simulate(ctx context.Context, grant *session.Grant, b *clientconn.Session) (clientconn.Outcome, error) {
	return e.gateway.hub.Simulate(ctx, e.Question, grant, b, e.ev.Grant)
}
