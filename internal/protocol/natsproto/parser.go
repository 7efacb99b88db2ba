package natsproto

import (
	"bytes"
	"errors"
	"fmt"
)

// Errors that end a connection. The texts match those of nats-server, which clients recognize.
//
//lint:file-ignore ST1005 they go out as they are, with nats-server's capitals
var (
	ErrUnknownOperation   = errors.New("Unknown Protocol Operation")
	ErrControlLineTooLong = errors.New("maximum control line exceeded")
	ErrPayloadTooLarge    = errors.New("Maximum Payload Violation")
	ErrConnectFirst       = errors.New("CONNECT must come first")
)

// PayloadError is an ErrPayloadTooLarge that includes the limit in bytes.
type PayloadError struct{ Limit int }

// Error implements error.
func (e *PayloadError) Error() string { return ErrPayloadTooLarge.Error() }

// Unwrap returns ErrPayloadTooLarge.
func (e *PayloadError) Unwrap() error { return ErrPayloadTooLarge }

// Kind is the verb of an operation.
type Kind uint8

// The operations that a client sends.
const (
	Connect Kind = iota + 1
	Ping
	Pong
	Sub
	Unsub
	Pub // includes HPUB, for which HeaderBytes is above zero
)

// Operation is one complete operation. Its slices alias the parser's input and are valid only
// until the handler returns.
type Operation struct {
	Kind    Kind
	Connect []byte // CONNECT: the JSON
	Subject []byte // SUB, PUB
	Queue   []byte // SUB: nil for none
	SID     []byte // SUB, UNSUB
	After   []byte // SUB: the position of "SUB <subject> <sid> AFTER <position>"; nil for none
	Max     int    // UNSUB: 0 for none
	Reply   []byte // PUB: nil for none
	// HeaderBytes is the length of the header block at the start of Payload, or 0 without
	// headers.
	HeaderBytes int
	Payload     []byte
}

// Parser splits a byte stream into operations. It buffers at most one incomplete operation, so
// its limits also bound its memory. The zero value is not usable; set both limits. It is not
// safe for concurrent use.
type Parser struct {
	MaxControlLineBytes int
	MaxPayloadBytes     int
	// MaxTokenBytes replaces MaxPayloadBytes for payloads on TokenSubject.
	TokenSubject  string
	MaxTokenBytes int
	// ConnectOnly rejects every operation except CONNECT, so that no other line or payload is
	// buffered for an unauthenticated client. The handler clears it.
	ConnectOnly bool

	pending []byte    // the incomplete operation
	op      Operation // the current operation; a field to avoid an allocation
}

// Feed parses data, continuing from the previous call, and calls handle for each complete
// operation. It stops at the first parse error or error from handle, after which the connection
// must be closed.
func (p *Parser) Feed(data []byte, handle func(*Operation) error) error {
	if len(p.pending) > 0 {
		p.pending = append(p.pending, data...)
		data = p.pending
	}
	for len(data) > 0 {
		p.op = Operation{}
		n, err := p.next(data, &p.op)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if err := handle(&p.op); err != nil {
			return err
		}
		data = data[n:]
	}
	p.savePending(data)
	return nil
}

// savePending buffers the incomplete rest, which may alias pending.
func (p *Parser) savePending(rest []byte) {
	if len(rest) == 0 {
		p.pending = nil // an idle connection keeps no buffer
		return
	}
	p.pending = append(p.pending[:0], rest...)
}

// next parses one operation at the start of data. It returns the operation's length, or 0 if it
// is incomplete.
func (p *Parser) next(data []byte, op *Operation) (int, error) {
	if p.ConnectOnly {
		// Decide by the first byte, so that the result does not depend on how the input is
		// split.
		if first, err := findVerb(data[:1]); err == nil && first.kind != Connect {
			return 0, ErrConnectFirst
		}
	}
	verb, err := findVerb(data)
	if err != nil {
		return 0, err
	}
	end := bytes.IndexByte(data, '\n')
	if end < 0 {
		if len(data) > p.MaxControlLineBytes+len(verb.name)+len(" \r") {
			return 0, ErrControlLineTooLong
		}
		return 0, nil
	}
	line := data[len(verb.name):end]
	line = bytes.TrimSuffix(line, []byte{'\r'})
	args := bytes.Trim(line, " \t")
	if len(args) > p.MaxControlLineBytes {
		return 0, ErrControlLineTooLong
	}
	op.Kind = verb.kind
	size, err := parseArgs(verb, args, op)
	if err != nil {
		return 0, err
	}
	if op.Kind != Pub {
		return end + 1, nil
	}
	return p.parsePayload(data, end+1, size, op)
}

// parsePayload parses the size bytes that follow the control line, and their CR LF.
func (p *Parser) parsePayload(data []byte, start, size int, op *Operation) (int, error) {
	limit := p.MaxPayloadBytes
	if string(op.Subject) == p.TokenSubject {
		limit = p.MaxTokenBytes
	}
	if size > limit {
		return 0, &PayloadError{Limit: limit}
	}
	end := start + size
	if len(data) < end+2 {
		return 0, nil
	}
	if data[end] != '\r' || data[end+1] != '\n' {
		return 0, fmt.Errorf("%w: no CR LF after the payload", ErrUnknownOperation)
	}
	op.Payload = data[start:end]
	return end + 2, nil
}
