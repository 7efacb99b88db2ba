package session

import (
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// compactAllowList represents an allow list that has the same few subjects for every
// conversation, as the built-in callout writes it. It stores only the conversation ids, which
// takes about a fiftieth of the memory of compiled rules. Other lists, such as those of an
// external callout, are compiled to rules.
type compactAllowList struct {
	conversations []status.ConversationID // sorted; shared with the grant
	// conversationOf returns the conversation of a subject that has one of the standard forms.
	conversationOf func(subject string) (status.ConversationID, bool)
	extra          []string // other entries, none with a queue group
}

// maxExtraSubjects limits the extra entries, which are matched linearly.
const maxExtraSubjects = 8

// newCompactAllowList returns false if the list lacks a standard subject of some conversation,
// or has too many other entries.
func newCompactAllowList(list jwt.StringList, conversations []status.ConversationID, subjects func(status.ConversationID) []string, conversationOf func(string) (status.ConversationID, bool)) (*compactAllowList, bool) {
	s := &compactAllowList{conversations: conversations, conversationOf: conversationOf}
	missing := map[string]bool{}
	for _, c := range conversations {
		for _, subject := range subjects(c) {
			missing[subject] = true
		}
	}
	remaining := len(missing)
	for _, entry := range list {
		if first, expected := missing[entry]; expected {
			if first {
				missing[entry] = false
				remaining--
			}
			continue
		}
		if len(s.extra) == maxExtraSubjects || !natsproto.IsPattern(entry) { // rejects queue group entries, which contain a space
			return nil, false
		}
		s.extra = append(s.extra, strings.Clone(entry))
	}
	return s, remaining == 0 && len(list) > 0
}

// covers reports whether an entry of the list matches the subject.
func (l *compactAllowList) covers(subject string) bool {
	if c, ok := l.conversationOf(subject); ok {
		if _, known := slices.BinarySearch(l.conversations, c); known {
			return true
		}
	}
	if hasEmptyToken(subject) {
		return false
	}
	for _, entry := range l.extra {
		if natsproto.Matches(entry, subject) {
			return true
		}
	}
	return false
}

func subscriptionSubjects(c status.ConversationID) []string {
	return []string{status.ConversationSubjects(c), status.PresenceSubject(c)}
}

func subscriptionConversation(subject string) (status.ConversationID, bool) {
	root, rest, _ := strings.Cut(subject, ".")
	switch root {
	case "status":
		c, last, _ := strings.Cut(rest, ".")
		return status.ConversationID(c), last != "" && !strings.Contains(last, ".")
	case "presence":
		return status.ConversationID(rest), true
	}
	return "", false
}

func requestSubjects(c status.ConversationID) []string {
	var all []string
	for _, verb := range status.EdgeVerbs() {
		all = append(all, status.EdgeSubject(c, verb))
	}
	return all
}

func requestConversation(subject string) (status.ConversationID, bool) {
	root, rest, _ := strings.Cut(subject, ".")
	c, verb, _ := strings.Cut(rest, ".")
	switch verb {
	case status.EdgeJoin, status.EdgePresence, status.EdgeHistory:
		return status.ConversationID(c), root == "edge"
	}
	return "", false
}

func hasEmptyToken(subject string) bool {
	return subject == "" || subject[0] == '.' || subject[len(subject)-1] == '.' || strings.Contains(subject, "..")
}

// packIDs copies the ids into a single allocation, so that they do not keep larger strings
// alive.
func packIDs(ids []status.ConversationID) []status.ConversationID {
	size := 0
	for _, id := range ids {
		size += len(id)
	}
	var b strings.Builder
	b.Grow(size)
	for _, id := range ids {
		b.WriteString(string(id))
	}
	all := b.String()
	out := make([]status.ConversationID, len(ids))
	for i, id := range ids {
		out[i] = status.ConversationID(all[:len(id)])
		all = all[len(id):]
	}
	return out
}
