package clienterr

import (
	"cmp"
	"strings"
)

// What to do instead of something that works on a plain NATS server. Advice depends only on what the
// client sent, so it reveals nothing about conversations.
const (
	adviceJetStream = "there is no JetStream API here, so subscribe to status.<conversation>.* and request edge.<conversation>.history for stored statuses"
	adviceWildcard  = "name one conversation, as in status.<conversation>.*, or subscribe to latest.<user> for all of them"
	adviceInbox     = "for replies, remove the option inboxPrefix, because inboxes must begin with _INBOX; for statuses, subscribe to status.<conversation>.*"
	advicePublish   = "publish statuses from your back end, with a service key"
	adviceUser      = "pass your token in the option token, and omit the option user, which names a conversation"
)

// SubText returns the text of the -ERR that rejects a SUB, with the code and any advice.
func (r Refusal) SubText(subject, queue string) string {
	root, rest, _ := strings.Cut(subject, ".")
	conversation, _, _ := strings.Cut(rest, ".")
	switch {
	case isJetStream(root):
		r = r.advise(adviceJetStream)
	case isWildcard(root), (root == "status" || root == "presence") && isWildcard(conversation):
		r = r.advise(adviceWildcard)
	case root == "status", root == "presence", root == "latest", root == "edge", root == "_INBOX", root == "$SYS", root == "$SRV":
	default: // any other subject may be a client's own inbox prefix
		r = r.advise(adviceInbox)
	}
	return SubText(subject, queue, r.Tagged())
}

// PubText is like SubText, for a PUB.
func (r Refusal) PubText(subject string) string {
	switch root, _, _ := strings.Cut(subject, "."); {
	case isJetStream(root):
		r = r.advise(adviceJetStream)
	case root == "status":
		r = r.advise(advicePublish)
	}
	return PubText(subject, r.Tagged())
}

func isJetStream(root string) bool { return root == "$JS" || root == "$KV" || root == "$O" }

func isWildcard(token string) bool { return token == "*" || token == ">" }

// advise appends advice to the two general reasons. The others already say what to do.
func (r Refusal) advise(advice string) Refusal {
	if r.Reason == "" || r.Reason == ReasonNotServed {
		r.Reason = cmp.Or(r.Reason, reasonSubjectNotGranted) + ": " + advice
	}
	return r
}

// WithUserAdvice returns c for a client that seems to have put its user's name into CONNECT's user
// field. It changes only the denials that this causes.
func (c CloseReason) WithUserAdvice() CloseReason {
	switch c.ErrorCode {
	case codeBadConversation:
		c.Err += ": " + adviceUser
	case codeNotTheirs: // CodeOf matches the last words
		c.Err += ": " + adviceUser + " and fails the login if that is not found or not yours"
	}
	return c
}
