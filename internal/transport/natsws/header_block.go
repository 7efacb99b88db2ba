package natsws

import (
	"bytes"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
)

// appendDeliveredHeader appends the header block of a fan-out message, sorted by name, or
// nothing if no header remains. It omits the stream, subject and timestamp, which the client
// can get from the message itself. That saves 90 of 155 bytes. Only the server needs the mark of a step,
// and the position of a delta.
func appendDeliveredHeader(dst []byte, h natsproto.Header) []byte {
	type field struct{ name, value []byte }
	var buf [12]field
	fields := buf[:0]
	for name, value := range h.All() {
		switch string(name) {
		case "Nats-Stream", "Nats-Subject", "Nats-Time-Stamp", runscope.HeaderParent, runop.HeaderTextPosition:
		default:
			fields = append(fields, field{name, value})
		}
	}
	if len(fields) == 0 {
		return dst
	}
	slices.SortStableFunc(fields, func(a, b field) int { return bytes.Compare(a.name, b.name) })
	dst = append(dst, natsproto.HeaderVersion...)
	for _, f := range fields {
		dst = natsproto.AppendField(dst, f.name, f.value)
	}
	return append(dst, "\r\n"...)
}

// appendHeaderBlock appends the header block of a message (ADR-4), or nothing if it has no
// headers. A status line, such as "no responders", is preserved.
func appendHeaderBlock(dst []byte, h nats.Header) []byte {
	start := len(dst)
	dst = append(dst, "NATS/1.0"...)
	status := h.Get(headerStatus)
	description := h.Get(headerDescription)
	if status != "" {
		dst = append(dst, ' ')
		dst = append(dst, status...)
		if description != "" {
			dst = append(dst, ' ')
			dst = append(dst, description...)
		}
	}
	dst = append(dst, "\r\n"...)
	empty := status == ""
	var buf [16]string // avoids an allocation for typical statuses
	names := buf[:0]
	for name := range h {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		if status != "" && (name == headerStatus || name == headerDescription) {
			continue
		}
		for _, value := range h[name] {
			dst = append(dst, name...)
			dst = append(dst, ": "...)
			dst = append(dst, value...)
			dst = append(dst, "\r\n"...)
			empty = false
		}
	}
	if empty {
		return dst[:start]
	}
	return append(dst, "\r\n"...)
}

// The header names under which nats.go stores the status line.
const (
	headerStatus      = "Status"
	headerDescription = "Description"
)
