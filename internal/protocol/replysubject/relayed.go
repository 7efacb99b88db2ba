package replysubject

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

// IsImported reports whether a message has come through a service import from another account. A
// client may publish to its reply subject, but may not use that as its own (nats-server 2.15.2).
func IsImported(reply string) bool { return strings.HasPrefix(reply, status.ReplyImport+".") }

// Imported returns the subject to which the stream replies for a publisher in another account.
func (in Inbox) Imported(publisher string) string { return string(in) + "." + publisher }

// ParseImported returns the publisher's reply subject.
func (in Inbox) ParseImported(subject string) string {
	publisher, _ := in.cut(subject)
	return publisher
}

// Outside is a status that the runs store outside any run.
type Outside struct {
	Publisher string
	// Unjoined means that it is a delta for a run that does not exist.
	Unjoined bool
}

// The token of an Outside is one of these and the encoded reply subject.
const (
	ordinaryPrefix = "r"
	unjoinedPrefix = "u"
)

// FitsOutside reports whether ParseOutside could decode a publisher's reply subject.
func FitsOutside(publisher string) bool {
	_, err := status.ParseUserID(publisher)
	return err == nil
}

// Outside returns the reply subject for o.
func (in Inbox) Outside(o Outside) string {
	prefix := ordinaryPrefix
	if o.Unjoined {
		prefix = unjoinedPrefix
	}
	return string(in) + "." + prefix + status.SafeToken(o.Publisher)
}

// ParseOutside reports false for any other subject.
func (in Inbox) ParseOutside(subject string) (_ Outside, ok bool) {
	token, _ := in.cut(subject)
	if token == "" {
		return Outside{}, false
	}
	publisher, err := status.UserIDFromToken(token[1:])
	return Outside{Publisher: string(publisher), Unjoined: token[:1] == unjoinedPrefix}, err == nil
}
