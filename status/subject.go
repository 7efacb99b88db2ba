package status

import (
	"fmt"
	"strings"
)

// First tokens of the subjects.
const (
	subjectRoot  = "status"
	submitRoot   = "submit"
	ingestRoot   = "ingest"
	edgeRoot     = "edge"
	presenceRoot = "presence"
)

// Wildcards over all conversations.
const (
	AllSubjects       = subjectRoot + ".*.*"
	AllSubmitSubjects = submitRoot + ".>" // all nodes, with or without the Letters suffix
	AllIngestSubjects = ingestRoot + ".*.*"
)

// Subject returns the subject on which a status is published and delivered: status.<c>.<cat>.
func Subject(c ConversationID, cat Category) string {
	return subjectRoot + "." + string(c) + "." + string(cat)
}

// ConversationSubjects returns the wildcard for all statuses of a conversation: status.<c>.*.
func ConversationSubjects(c ConversationID) string {
	return subjectRoot + "." + string(c) + ".*"
}

// SubmitSubjects returns the wildcard for statuses published through a node: submit.<node>.>
func SubmitSubjects(node string) string { return submitRoot + "." + node + ".>" }

// IngestSubject returns the subject that stores a validated status: ingest.<c>.<cat>.
func IngestSubject(c ConversationID, cat Category) string {
	return ingestRoot + "." + string(c) + "." + string(cat)
}

// PresenceSubject returns the subject of a conversation's presence updates: presence.<c>.
func PresenceSubject(c ConversationID) string {
	return presenceRoot + "." + string(c)
}

// EdgeSubject returns the subject of a client's request to the edge: edge.<c>.<verb>.
func EdgeSubject(c ConversationID, verb string) string {
	return edgeRoot + "." + string(c) + "." + verb
}

// AskedBy returns the subject on which a node's gateway forwards a user's request to that
// node's edge: edge.<c>.<verb>.<user token>.<node>. Only gateways may publish to it, so the
// edge can trust the user in it.
func AskedBy(subject string, u UserID, node string) string {
	return subject + "." + u.Token() + "." + node
}

// ParseSubject parses status.<c>.<cat>. Wildcards are an error.
func ParseSubject(subject string) (ConversationID, Category, error) {
	root, rest, _ := strings.Cut(subject, ".")
	id, category, ok := strings.Cut(rest, ".")
	if !ok || root != subjectRoot {
		return "", "", fmt.Errorf("subject %q is not status.<conversation>.<category>", subject)
	}
	return parsePair(id, category)
}

// ParseSubmitSubject parses submit.<node>.<c>.<cat>, optionally followed by Letters(c).
//
// The suffix is for publishers restricted to a conversation id prefix: NATS permissions match
// whole tokens, so an account mapping appends one token per character. A suffix that does not
// match c is an error, because a client that publishes to submit.… directly could otherwise
// pass the permission check with another conversation's suffix.
func ParseSubmitSubject(subject string) (ConversationID, Category, error) {
	root, rest, _ := strings.Cut(subject, ".")
	_, rest, _ = strings.Cut(rest, ".")
	id, rest, _ := strings.Cut(rest, ".")
	category, letters, hasLetters := strings.Cut(rest, ".")
	if root != submitRoot {
		return "", "", fmt.Errorf("subject %q is not submit.<node>.<conversation>.<category>", subject)
	}
	c, cat, err := parsePair(id, category)
	if err == nil && hasLetters && letters != Letters(id) {
		return "", "", fmt.Errorf("conversation %q does not match the subject suffix %s: publish to status.<conversation>.<category> instead", id, Quote(letters))
	}
	return c, cat, err
}

func parsePair(id, category string) (ConversationID, Category, error) {
	c, err := ParseConversationID(id)
	if err != nil {
		return "", "", err
	}
	cat, err := ParseCategory(category)
	if err != nil {
		return "", "", err
	}
	return c, cat, nil
}

// Letters splits an id or id prefix into one subject token per character: "ab-1" is "a.b.-.1".
func Letters(id string) string { return strings.Join(strings.Split(id, ""), ".") }

// ConversationOf returns the conversation of status.<c>.…, presence.<c> or edge.<c>.…. It
// returns false for other subjects, and if the conversation token is a wildcard or invalid.
func ConversationOf(subject string) (ConversationID, bool) {
	root, rest, ok := strings.Cut(subject, ".")
	if !ok || (root != subjectRoot && root != presenceRoot && root != edgeRoot) {
		return "", false
	}
	token, _, _ := strings.Cut(rest, ".")
	c, err := ParseConversationID(token)
	return c, err == nil
}

// CarriesStatuses reports whether a subscription to the literal or wildcard subject can
// receive statuses.
func CarriesStatuses(subject string) bool {
	root, _, _ := strings.Cut(subject, ".")
	return root == subjectRoot || root == "*" || root == ">"
}
