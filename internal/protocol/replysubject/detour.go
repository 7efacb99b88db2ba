package replysubject

import (
	"strconv"
	"strings"
)

// detourToken keeps a detour without a publisher from looking like the status of a burst.
const detourToken = "marker"

// Detour is a reply that the intake observes before its publisher gets it.
type Detour struct {
	Number uint64
	// Publisher is the former reply subject. It may be empty.
	Publisher string
}

// Detour returns the reply subject for d.
func (in Inbox) Detour(d Detour) string {
	subject := string(in) + "." + detourToken + "." + strconv.FormatUint(d.Number, 10)
	if d.Publisher == "" {
		return subject
	}
	return subject + "." + d.Publisher
}

// ParseDetour reports false if the subject is not in the inbox. An invalid number is 0.
func (in Inbox) ParseDetour(subject string) (_ Detour, ok bool) {
	rest, ok := in.cut(subject)
	if !ok {
		return Detour{}, false
	}
	_, rest, _ = strings.Cut(rest, ".")
	digits, publisher, _ := strings.Cut(rest, ".")
	number, _ := strconv.ParseUint(digits, 10, 64)
	return Detour{Number: number, Publisher: publisher}, true
}
