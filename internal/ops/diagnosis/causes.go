package diagnosis

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// maxCauses applies to the user's refusals, and again to the unattributed ones.
const maxCauses = 5

const codeNotTheirs clienterr.Code = "not_theirs"

// Cause is a possible reason why the user is not subscribed, or gets no statuses.
type Cause struct {
	Code    clienterr.Code `json:"code"`
	Problem string         `json:"problem"`
	Fix     string         `json:"fix"`
	// Unattributed means that the refused client or status may have been anybody's.
	Unattributed bool `json:"unattributed,omitempty"`
	// LastSeen is zero for the server's current decision.
	LastSeen time.Time `json:"last_seen,omitzero"`
}

var fixes = map[clienterr.Code]string{
	"origin_not_allowed": "If that is your page, add its origin to allowed_origins. The scheme and the port must match.",
	"no_token":           "Check that the page gets a token from your application, and passes it to the client.",
	"token_malformed":    "Check that your token route returns the token, and not an error page or a login page.",
	"token_signature":    "Sign tokens with the secret or key that the server's token settings name. Check one with `statuswire why --token`.",
	"token_audience":     "Make the claim aud and the audience in the server's token settings equal.",
	"token_expired":      "Give the client a function or a URL that returns a new token each time, and check the signer's clock.",
	"token_revoked":      "Give the client a new token. It must have the claim iat.",
	"user_blocked":       "Unblock the user with `statuswire user unblock`.",
}

func fixFor(code clienterr.Code) string {
	return cmp.Or(fixes[code], fmt.Sprintf("See %s in the error reference.", code))
}

// findCauses lists what is certain first, then the user's refusals, and then those of unknown clients.
func (d *Diagnosis) findCauses(from Sources) {
	d.Causes = []Cause{}
	switch d.Finding {
	case "subscribed", "backlog":
		return
	case "blocked":
		d.Causes = append(d.Causes, Cause{Code: "user_blocked", Problem: d.Summary, Fix: fixFor("user_blocked")})
		return
	case "refused":
		d.Causes = append(d.Causes, d.causeOfDecision(from))
	}
	for _, r := range d.stillRelevant(slices.Concat(d.Refusals, d.elsewhere)) {
		d.Causes = append(d.Causes, d.causeOfRefusal(from, r))
	}
	if d.Finding == "refused" {
		return
	}
	for _, r := range d.stillRelevant(d.Unattributed) {
		d.Causes = append(d.Causes, causeOfUnattributed(r))
	}
	if len(d.Causes) == 0 {
		d.Causes = append(d.Causes, d.causeWithoutRefusal())
	}
}

// stillRelevant returns the newest refusal of each kind that may still keep the user from subscribing.
func (d *Diagnosis) stillRelevant(records []Record) (relevant []Record) {
	seen := map[refusalKind]bool{}
	for _, r := range newest(slices.DeleteFunc(slices.Clone(records), d.isSettled)) {
		if !seen[r.kind()] && len(relevant) < maxCauses {
			seen[r.kind()] = true
			relevant = append(relevant, r)
		}
	}
	return relevant
}

func (d *Diagnosis) isSettled(r Record) bool {
	switch code := r.code(); {
	case code == "", code == "user_blocked", r.DryRun:
		return true
	case code == codeNotTheirs: // the current decision, if there is one, covers this conversation
		return d.isAboutConversation(r) && !d.Access.NeedsToken
	case r.Kind == audit.KindDenied || r.User == "": // a later login has succeeded
		return slices.ContainsFunc(d.Sessions, func(s Session) bool { return s.ConnectedAt.After(r.lastTime()) })
	}
	isRefusal := r.Kind == audit.KindRefused || r.Kind == audit.KindLimited
	return !isRefusal || cmp.Or(r.Conversation, d.Conversation) != d.Conversation
}

func (d *Diagnosis) isAboutConversation(r Record) bool {
	return r.Conversation == d.Conversation || strings.HasPrefix(r.reason(), status.NotTheirs(string(d.Conversation)))
}

func (d *Diagnosis) tokensGiveAccess() bool {
	return slices.ContainsFunc(d.Access.Steps, func(s session.Step) bool { return s.From == session.FromClaim || s.From == session.FromDeletion })
}

func (d *Diagnosis) causeOfClaim() Cause {
	if slices.ContainsFunc(d.Access.Steps, func(s session.Step) bool { return s.From == session.FromDeletion }) {
		return Cause{
			Code:    codeNotTheirs,
			Problem: fmt.Sprintf("A token of %s is older than the deletion of %q.", d.User, d.Conversation),
			Fix:     "If the user may see the new conversation with this id, sign a new token. Check the clock that sets iat.",
		}
	}
	return Cause{
		Code:    codeNotTheirs,
		Problem: fmt.Sprintf("A token of %s does not list %q.", d.User, d.Conversation),
		Fix:     "Add the id, or a prefix of it, to the token's conversations. Ids are case-sensitive.",
	}
}

// isMissing is false if the directory cannot tell.
func isMissing(from Sources, c status.ConversationID) bool {
	err := from.Request("conversation.show", map[string]any{"id": c}, new(struct{}))
	return errors.Is(err, status.ErrConversationNotFound)
}

// isRefusedAsNotTheirs reports whether the current decision is that the conversation does not
// exist, or that the user is not a member.
func (d *Diagnosis) isRefusedAsNotTheirs() bool {
	return strings.Contains(d.Access.Answer, string(codeNotTheirs))
}

func (d *Diagnosis) causeOfDecision(from Sources) Cause {
	switch {
	case !d.isRefusedAsNotTheirs():
		return Cause{Code: "refused", Problem: d.Summary, Fix: "See the code in brackets in the error reference."}
	case d.tokensGiveAccess():
		return d.causeOfClaim()
	case isMissing(from, d.Conversation):
		return Cause{
			Code:    "conversation_not_found",
			Problem: fmt.Sprintf("The conversation %q does not exist.", d.Conversation),
			Fix:     "Check the spelling and the letter case of its id, or create it.",
		}
	}
	return Cause{
		Code:    codeNotTheirs,
		Problem: fmt.Sprintf("%s is not a member of %q.", d.User, d.Conversation),
		Fix:     "Check the spelling of both ids, or add the user to the conversation.",
	}
}

func (d *Diagnosis) causeOfRefusal(from Sources, r Record) Cause {
	cause := Cause{Code: r.code(), Fix: fixFor(r.code()), LastSeen: r.lastTime()}
	cause.Problem = fmt.Sprintf("A client of %s was refused: %s.", d.User, r.reason())
	if cause.Code != codeNotTheirs {
		return cause
	}
	if d.isAboutConversation(r) {
		cause = d.causeOfClaim()
		cause.LastSeen = r.lastTime()
		return cause
	}
	cause.Code = "other_conversation"
	cause.Fix = fmt.Sprintf("If the page should show %q, correct the spelling of the id there.", d.Conversation)
	if r.Conversation != "" && isMissing(from, r.Conversation) {
		cause.Problem = fmt.Sprintf("A client of %s asked for the conversation %q, which does not exist.", d.User, r.Conversation)
	}
	return cause
}

func causeOfUnattributed(r Record) Cause {
	cause := Cause{Code: r.code(), Fix: fixFor(r.code()), Unattributed: true, LastSeen: r.lastTime()}
	client := "An unidentified client"
	if r.Address != "" {
		client += " at " + r.Address
	}
	cause.Problem = fmt.Sprintf("%s was refused: %s.", client, r.reason())
	if r.Origin != "" {
		cause.Problem = fmt.Sprintf("%s was refused, because its page has the origin %q.", client, r.Origin)
	}
	return cause
}

func (d *Diagnosis) causeWithoutRefusal() Cause {
	cause := Cause{Code: "no_refusal", Problem: "No refusal was found that explains this."}
	cause.Fix = "Check that the page is open, that it can reach this server, and that its token names this user."
	if len(d.Sessions) > 0 {
		cause.Fix = "Check the conversation and the categories that the page subscribes to."
	}
	return cause
}
