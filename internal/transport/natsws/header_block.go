package natsws

import (
	"bytes"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// appendDeliveredHeader appends the header block of a message from the fan-out, sorted by name,
// or nothing if no header is left. It leaves out what the client already knows: the stream,
// the subject and the time, which the status has itself. That is 90 of 155 bytes.
func appendDeliveredHeader(dst []byte, h natsproto.Header) []byte {
	type field struct{ name, value []byte }
	var buf [12]field
	fields := buf[:0]
	for name, value := range h.All() {
		switch string(name) {
		case "Nats-Stream", "Nats-Subject", "Nats-Time-Stamp":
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

// appendHeaderBlock appends the header block of a message (ADR-4), or nothing
// when it has no headers. A status line, as of "no responders", is kept.
func appendHeaderBlock(dst []byte, h nats.Header) []byte {
	start := len(dst)
	dst = append(dst, "NATS/1.0"...)
	status, description := h.Get(headerStatus), h.Get(headerDescription)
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
	var buf [16]string // as many names as a status has are sorted without an allocation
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

// Where nats.go puts the status line of a header block.
const (
	headerStatus      = "Status"
	headerDescription = "Description"
)
