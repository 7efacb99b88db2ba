// Package natslink has what the server (package externalnats) and the Go library (package apiclient)
// must agree on when another NATS system lies between them.
package natslink

import (
	"cmp"
	"errors"
	"strings"
	"unicode"

	"github.com/statuswire/statuswire/status"
)

const (
	// HeaderReply marks Statuswire's replies. The other system's streams and services may reply too.
	HeaderReply = "Statuswire-Reply"
	// HeaderDirect marks a message whose sender waits for Statuswire's reply, and retries without one.
	// Statuswire takes it from its subscription, and skips the copy in a stream.
	HeaderDirect = "Statuswire-Direct"
)

// Prefix is what precedes .<conversation>.<category> in the other system's subjects.
type Prefix string

// DefaultPrefix is also the prefix on Statuswire's own server.
const DefaultPrefix Prefix = "status"

const maxPrefixBytes = 256

// PrefixOf returns the prefix that a setting selects. It may be empty, or end with a dot.
func PrefixOf(setting string) Prefix {
	return Prefix(strings.TrimSuffix(cmp.Or(setting, string(DefaultPrefix)), "."))
}

// Check returns an error unless services can publish below p.
func (p Prefix) Check() error {
	text := string(p)
	isInvisible := func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }
	switch {
	case len(text) > maxPrefixBytes:
		return errors.New("a prefix may have 256 bytes")
	case strings.ContainsAny(text, "*>"):
		return errors.New(`a prefix has no wildcards: write only the first tokens, such as "acme.statuswire"`)
	case strings.Contains("."+text+".", ".."), strings.ContainsFunc(text, isInvisible):
		return errors.New(`a prefix has no spaces or empty tokens: write it like "acme.statuswire"`)
	case strings.HasPrefix(text, "$"), strings.HasPrefix(text, "_INBOX"):
		return errors.New("NATS reserves the subjects that begin with $ or _INBOX")
	}
	return nil
}

// Subjects matches all statuses and run requests.
func (p Prefix) Subjects() string { return string(p) + ".*.*" }

// External returns the other system's name for status.<conversation>.<category>.
func (p Prefix) External(subject string) string {
	if p == DefaultPrefix {
		return subject
	}
	return string(p) + strings.TrimPrefix(subject, string(DefaultPrefix))
}

// maxSubjectBytes is above every valid subject, and keeps a line within any max_control_line.
const maxSubjectBytes = 1024

// Split returns the two tokens after the prefix, without validating them.
func (p Prefix) Split(subject string) (status.ConversationID, status.Category, *status.Error) {
	rest, hasPrefix := strings.CutPrefix(subject, string(p)+".")
	if !hasPrefix || len(rest) > maxSubjectBytes || strings.Count(rest, ".") != 1 {
		return "", "", status.ErrBadSubject.Withf("subject %s is not %s.<conversation>.<category>", status.Quote(subject), p)
	}
	conversation, category, _ := strings.Cut(rest, ".")
	return status.ConversationID(conversation), status.Category(category), nil
}
