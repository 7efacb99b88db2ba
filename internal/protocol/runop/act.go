package runop

import "strings"

// A NATS message does not name its sender, and its reply subject can be anything. So a key that
// acts for a user publishes to a subject that ends with its name, which only that key may use:
//
//	act.<conversation>.<key>         as published
//	act.<node>.<conversation>.<key>  after the mapping, which keeps it on the key's node
const (
	actRoot = "act"
	// AllActSubjects matches the subjects before and after the mapping.
	AllActSubjects = actRoot + ".>"
)

// ActSubject returns the subject on which a key sends a cancel or an answer for a user.
func ActSubject(conversation, key string) string { return actRoot + "." + conversation + "." + key }

// MappedActSubject returns the subject after the mapping. Any token may be a wildcard.
func MappedActSubject(node, conversation, key string) string {
	return actRoot + "." + node + "." + conversation + "." + key
}

// ParseMappedActSubject reverses MappedActSubject. It does not validate the tokens, which are
// empty for any other subject.
func ParseMappedActSubject(subject string) (conversation, key string) {
	if tokens := strings.Split(subject, "."); len(tokens) == 4 && tokens[0] == actRoot {
		return tokens[2], tokens[3]
	}
	return "", ""
}

// A batch names no conversation in its subject, so the server has to know its key. It uses the same
// subjects, with BatchToken as the conversation. A client must not try a subject that it may be denied.
// It sends HeaderBatchQuery with a run request, and gets HeaderBatchSubject if it can send batches.
const (
	BatchToken = "~batch"
	// HeaderBatchQuery is "<the client's public nkey> <the id of the server that it is connected to>".
	HeaderBatchQuery   = "Statuswire-Batch-Query"
	HeaderBatchSubject = "Statuswire-Batch-Subject"
)
