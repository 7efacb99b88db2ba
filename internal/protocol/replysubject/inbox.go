package replysubject

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

// root begins every inbox of the connection that stores statuses.
const root = "_INBOX_broadcaster."

// Inbox is a result of nats.Conn.NewInbox.
type Inbox string

// All returns the wildcard for the subjects of the inbox.
func (in Inbox) All() string { return string(in) + ".>" }

// cut returns what follows the inbox in a subject.
func (in Inbox) cut(subject string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(subject, string(in))
	if !ok {
		return "", false
	}
	return strings.CutPrefix(rest, ".")
}

// Publisher returns the reply subject that a publisher has sent, without any redirection.
func Publisher(reply string) string {
	if strings.HasPrefix(reply, root) {
		return reply[strings.LastIndex(reply, "."+status.ReplyDefault)+1:]
	}
	return reply
}
