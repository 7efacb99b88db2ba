package status

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// Limits on the headers that a publisher may send with a status.
const (
	MaxHeaders     = 32      // name and value pairs
	MaxHeaderBytes = 4 << 10 // counted as on the wire: "name: value" plus CR LF for each
)

// Headers that a stored status may carry in addition to the publisher's.
const (
	// HeaderMsgID is JetStream's deduplication header. A publisher's id is stored as
	// <conversation>.<category>.<id>, because the stream deduplicates across all subjects and
	// equal ids on different subjects must not collide.
	HeaderMsgID = "Nats-Msg-Id"
	// HeaderPriority and HeaderID copy the payload's fields, so that messages can be sorted or
	// dropped without parsing them.
	HeaderPriority = "Status-Priority"
	HeaderID       = "Status-Id"
)

// HeaderAge says how many milliseconds ago the work began that a status or a run request belongs to. The
// server rejects what began before a deletion, and does not store the header.
const HeaderAge = "Statuswire-Age"

// HeaderTruncated is set on the first status after a gap caused by retention, and on the final
// message of a history reply. Its value is the first stream sequence still available.
const HeaderTruncated = "Status-Truncated"

// HeaderDeleted says that the conversation was deleted, with all its statuses up to this sequence. It is
// set on a notice to subscribers, and on the first and the final message of a history.
const HeaderDeleted = "Status-Deleted"

// NormalizeHeader validates the headers of a published status and returns those to store, or
// nil if there are none. Publishers may use Nats-Msg-Id, traceparent, tracestate and custom
// names. Status, Status-* and all other Nats-* headers are reserved and rejected in any letter
// case. A traceparent, tracestate or baggage that is malformed or does not fit is shortened or
// dropped instead.
//
// Nats-Expected-Stream is checked and not stored. Headers that a NATS server added are dropped.
// A copy of another stream's message, such as a republished one, loses all reserved headers
// except Nats-Msg-Id. published is not modified. The error is an *Error.
func NormalizeHeader(published map[string][]string, n Normalized, c ConversationID, cat Category) (map[string][]string, error) {
	if len(published) == 0 && n.ID == "" && n.Priority == "" {
		return nil, nil
	}
	fields := make([]HeaderField, 0, len(published))
	for name, values := range published {
		for _, v := range values {
			fields = append(fields, HeaderField{[]byte(name), []byte(v)})
		}
	}
	normalizer := Normalizer{id: []byte(n.ID), priority: n.Priority}
	fields, err := normalizer.Header(fields, c, cat)
	if err != nil {
		return nil, err
	}
	stored := make(map[string][]string, len(fields))
	for _, f := range fields {
		name := string(f.Name)
		stored[name] = append(stored[name], string(f.Value))
	}
	return stored, nil
}

// HeaderField is one value of a header.
type HeaderField struct{ Name, Value []byte }

// Header is like NormalizeHeader, for the status that was last passed to Payload. The
// publisher's headers keep their order, unless trace headers are shortened or dropped.
func (n *Normalizer) Header(published []HeaderField, c ConversationID, cat Category) ([]HeaderField, error) {
	var err *Error
	if n.own, err = appendOwnHeaders(n.own[:0], published); err != nil {
		return nil, err
	}
	published = n.own
	if checkHeader(published) != nil {
		if published, err = fitTraceHeaders(published); err != nil {
			return nil, err
		}
	}
	n.fields = n.fields[:0]
	n.text = n.text[:0]
	id := n.id
	for _, f := range published {
		if string(f.Name) != HeaderMsgID {
			n.fields = append(n.fields, f)
			continue
		}
		id = f.Value
		if err := checkID("header Nats-Msg-Id", id); err != nil {
			return nil, err
		}
	}
	if len(id) > 0 {
		n.add(HeaderMsgID, id, string(c), ".", string(cat), ".")
	}
	if len(n.id) > 0 {
		n.add(HeaderID, n.id)
	}
	if n.priority != "" {
		n.add(HeaderPriority, nil, string(n.priority))
	}
	return n.fields, nil
}

// add adds a header whose value is the prefixes followed by value.
func (n *Normalizer) add(name string, value []byte, prefixes ...string) {
	if n.text == nil {
		n.text = make([]byte, 0, 192)
	}
	start := len(n.text)
	n.text = append(n.text, name...)
	for _, p := range prefixes {
		n.text = append(n.text, p...)
	}
	n.text = append(n.text, value...)
	field := n.text[start:len(n.text):len(n.text)]
	n.fields = append(n.fields, HeaderField{field[:len(name):len(name)], field[len(name):]})
}

func checkHeader(published []HeaderField) *Error {
	size := 0
	ids := 0
	for _, f := range published {
		size += len(f.Name) + len(f.Value) + len(": \r\n")
		if string(f.Name) == HeaderMsgID {
			ids++
		}
	}
	if len(published) > MaxHeaders || size > MaxHeaderBytes {
		return ErrTooManyHeaders.Withf("%d headers of %d bytes, at most %d of %d are allowed: move the data to metadata", len(published), size, MaxHeaders, MaxHeaderBytes)
	}
	if ids > 1 {
		return ErrBadHeader.Withf("header %s appears %d times: send it once", HeaderMsgID, ids)
	}
	for _, f := range published {
		if err := checkHeaderName(f.Name); err != nil {
			return err
		}
		if !isHeaderValue(f.Value) {
			return ErrBadHeader.Withf("header %s has a value that is not one line of UTF-8: %s", Quote(string(f.Name)), Quote(string(f.Value)))
		}
	}
	return nil
}

// headerNameSeparators are not allowed in a header name, as in HTTP. nats.go cannot publish
// such a name, so a status that had one could not be sent in a history reply.
const headerNameSeparators = `"(),/;<=>?@[\]{}`

func checkHeaderName(name []byte) *Error {
	switch string(name) {
	case "":
		return ErrBadHeader.Withf("header name is empty")
	case HeaderMsgID:
		return nil
	}
	for _, c := range name {
		if c <= ' ' || c > '~' || c == ':' {
			return ErrBadHeader.Withf("header name %s is not one word of printable ASCII without a colon", Quote(string(name)))
		}
	}
	if i := bytes.IndexAny(name, headerNameSeparators); i >= 0 {
		return ErrBadHeader.Withf("header name %s has the character %q: use letters, digits and hyphens", Quote(string(name)), name[i])
	}
	switch {
	case len(name) == len(HeaderMsgID) && hasPrefixFold(name, HeaderMsgID):
		return ErrHeaderNotAllowed.Withf("header %q is not allowed: it is spelled %s", string(name), HeaderMsgID)
	case hasPrefixFold(name, "nats-"):
		return ErrHeaderNotAllowed.Withf("header %s is not allowed: of the Nats-* headers a publisher may set only %s and %s", Quote(string(name)), HeaderMsgID, headerExpectedStream)
	case isReserved(name):
		return ErrHeaderNotAllowed.Withf("header %s is not allowed: Status and Status-* are reserved, use another name", Quote(string(name)))
	}
	return nil
}

func isReserved(name []byte) bool {
	if hasPrefixFold(name, "nats-") || hasPrefixFold(name, "status-") {
		return true
	}
	return len(name) == len("status") && hasPrefixFold(name, "status")
}

// hasPrefixFold reports whether s starts with the short ASCII prefix, ignoring case.
func hasPrefixFold(s []byte, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(string(s[:len(prefix)]), prefix)
}

func isHeaderValue(v []byte) bool {
	for _, c := range v {
		if (c < ' ' && c != '\t') || c == 0x7f {
			return false
		}
	}
	return utf8.Valid(v)
}
