package topic

import (
	"bytes"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/replaycache"
)

// remembered is the message in the form in which it is remembered: small, and nothing
// for the garbage collector to look through.
func remembered(m *Message) replaycache.Status {
	size := 0
	for name, values := range m.Header {
		for _, v := range values {
			if !isKnown(name) {
				size += len(name) + len(v) + 2
			}
		}
	}
	b := make([]byte, 0, size+len(m.Data))
	for name, values := range m.Header {
		for _, v := range values {
			if !isKnown(name) {
				b = append(append(append(append(b, name...), ':'), v...), '\n') // neither can be in a header
			}
		}
	}
	header := len(b)
	b = append(b, m.Data...)
	return replaycache.Status{Subject: m.Subject, Sequence: m.Sequence, Header: b[:header:header], Data: b[header:]}
}

// isKnown is true for headers that nobody needs.
func isKnown(name string) bool { return name == headerStream || name == headerSubject }

// headerOf is the header of what was remembered.
func headerOf(st replaycache.Status) nats.Header {
	n := bytes.Count(st.Header, []byte{'\n'})
	h, values := make(nats.Header, n), make([]string, 0, n)
	for line := range strings.Lines(string(st.Header)) {
		name, value, _ := strings.Cut(line[:len(line)-1], ":")
		if h[name] != nil {
			h[name] = append(h[name], value)
			continue
		}
		values = append(values, value)
		h[name] = values[len(values)-1 : len(values) : len(values)]
	}
	return h
}

// recalled is what was remembered, for one receiver.
func recalled(st replaycache.Status, epoch string) *Message {
	h := headerOf(st)
	return &Message{Subject: st.Subject, Header: h, Data: st.Data, Epoch: epoch, Sequence: st.Sequence, Low: isLow(h), Replayed: true}
}
