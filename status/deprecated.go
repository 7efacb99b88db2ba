package status

import "strings"

// IsReserved reports whether the subject belongs to Statuswire or to the NATS server, and so
// must not be used as a reply subject.
//
// Deprecated: The server replies only to inboxes, whatever this function says about other
// subjects. Use the inbox of your NATS client.
func IsReserved(subject string) bool {
	root, _, _ := strings.Cut(subject, ".")
	switch root {
	case subjectRoot, submitRoot, ingestRoot, edgeRoot, presenceRoot, "gateway", "directory", "admin", "audit":
		return true
	}
	return strings.HasPrefix(root, "$")
}
