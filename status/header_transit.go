package status

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
)

// streamName is the stream that stores statuses.
const streamName = "STATUS"

const headerExpectedStream = "Nats-Expected-Stream"

var errReturned = ErrHeaderNotAllowed.Withf("its headers show that Statuswire has stored this status already, and storing it again could loop: " +
	"do not route status.*.* from Statuswire back to it, or publish the copy without its Nats-* headers")

// route is what the headers tell about the way that a message took through NATS servers.
type route struct {
	// stored is true for a copy of a message in another stream: republished, read with a direct
	// get, sourced or scheduled.
	stored bool
	// traced is true if a server has passed the message on while tracing it.
	traced bool
	// returned is true for a copy of a status that Statuswire has stored already.
	returned bool
}

func routeOf(published []HeaderField) route {
	var r route
	var stream, sequence, ownStream, ownSubject bool
	for _, f := range published {
		switch string(f.Name) {
		case "Nats-Stream":
			stream = true
			ownStream = ownStream || string(f.Value) == streamName
		case "Nats-Subject":
			if bytes.HasPrefix(f.Value, []byte(subjectRoot+".")) && bytes.Count(f.Value, []byte(".")) == 2 {
				ownSubject = true
			}
		case "Nats-Sequence":
			sequence = true
		case "Nats-Stream-Source", "Nats-Scheduler":
			r.stored = true
		case "Nats-Trace-Hop":
			r.traced = true
		}
	}
	if stream && sequence {
		r.stored = true
	}
	r.returned = ownStream && ownSubject
	return r
}

// added reports whether a server on the route added f, or has already acted on it.
func (r route) added(f HeaderField) bool {
	switch string(f.Name) {
	case "Nats-Request-Info", "Nats-Pin-Id": // from a service import, and from a pull consumer
		return true
	case "Nats-Trace-Dest":
		if string(f.Value) == "trace disabled" {
			return true
		}
	}
	// The reserved headers of a stored message, such as Nats-Expected-Stream and Nats-TTL, were
	// meant for its own stream.
	if r.stored && isReserved(f.Name) {
		return true
	}
	return r.traced && hasPrefixFold(f.Name, "nats-trace-")
}

// appendOwnHeaders appends the headers that the publisher meant for the status. It leaves out
// those that concern only the message's way here, and checks the expected stream.
func appendOwnHeaders(own, published []HeaderField) ([]HeaderField, *Error) {
	r := routeOf(published)
	hasID := false
	if r.returned {
		return own, errReturned
	}
	for _, f := range published {
		switch {
		case r.stored && string(f.Name) == HeaderMsgID:
			if !hasID && len(f.Value) > 0 { // JetStream reads only the first
				own = append(own, HeaderField{f.Name, usableID(f.Value)})
			}
			hasID = true
		case r.added(f):
		case string(f.Name) != headerExpectedStream:
			own = append(own, f)
		case len(f.Value) > 0 && string(f.Value) != streamName:
			return own, ErrWrongStream
		}
	}
	return own, nil
}

// usableID returns the id of a stored message, or its digest if a status cannot have that id. The
// other stream has acknowledged the message, so its publisher would not learn of a rejection.
func usableID(id []byte) []byte {
	if checkID(HeaderMsgID, id) == nil {
		return id
	}
	sum := sha256.Sum256(id)
	return hex.AppendEncode(nil, sum[:])
}
