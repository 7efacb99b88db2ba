package publishapi

import (
	"bufio"
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// Limits of an array.
const (
	maxArrayLength = 1000
	maxArrayBytes  = 16 << 20
)

var (
	errBodyTooLarge      = status.ErrTooLarge.Withf("the body has more than %d bytes: split it, or send it as application/x-ndjson", maxArrayBytes)
	errArrayTooLong      = status.ErrTooLarge.Withf("the array has more than %d statuses: split it, or send it as application/x-ndjson", maxArrayLength)
	errUnterminatedArray = status.ErrNotJSON.Withf("the body is not valid JSON: the array does not end with ]")
	errAfterArray        = status.ErrNotJSON.Withf("the body is not valid JSON: want nothing after the array")
)

var readers = sync.Pool{New: func() any { return bufio.NewReader(nil) }}

// readJSON publishes a body that is one status or an array of them.
func (p *publication) readJSON() *failure {
	if p.request.ContentLength > maxArrayBytes {
		return p.reject(errBodyTooLarge, noPosition)
	}
	deadline := time.Now().Add(p.api.opts.BodyTimeout)
	p.request.SetReadTimeout(p.api.opts.BodyTimeout)
	r := readers.Get().(*bufio.Reader)
	r.Reset(&limitedReader{p.request, maxArrayBytes})
	defer func() {
		r.Reset(nil)
		readers.Put(r)
	}()
	start, err := r.Peek(len(textenc.BOM))
	if string(start) == textenc.BOM {
		_, _ = r.Discard(len(start))
	}
	var first byte
	if err == nil || err == io.EOF {
		first, err = peekToken(r)
	}
	switch {
	case err != nil && err != io.EOF:
		return p.reject(asStatusError(err), noPosition)
	case first == '[':
		p.format = formatArray
		return p.readArray(r, deadline)
	}
	payload, err := io.ReadAll(io.LimitReader(r, maxLineBytes+1))
	if err != nil {
		return p.reject(asStatusError(err), noPosition)
	}
	if len(payload) <= maxLineBytes {
		payload = httpapi.TrimJSON(payload)
	}
	if refusal := p.add(payload, noPosition); refusal != nil {
		return p.reject(p.improveError(refusal, payload), noPosition)
	}
	return p.flush()
}

// readArray validates every element before it stores the first. The time that this takes does not
// count against the deadline for sending the body.
func (p *publication) readArray(r *bufio.Reader, deadline time.Time) *failure {
	add := func(element []byte, index int) *status.Error {
		left := time.Until(deadline)
		refusal := p.add(element, index)
		deadline = time.Now().Add(left)
		p.request.SetReadTimeout(left)
		return refusal
	}
	if index, refusal := splitArray(r, add); refusal != nil {
		return p.reject(refusal, index)
	}
	if len(p.pending) > p.api.burst {
		earlier, refusal := p.findProgress()
		if refusal != nil {
			return p.reject(refusal, noPosition)
		}
		for len(p.pending) > 0 && p.stored < earlier.stored {
			if refusal := p.skip(earlier, p.pending[0].Header.Get(headerRunSum)); refusal != nil {
				return p.reject(refusal, p.positions[0])
			}
			p.pending = p.pending[1:]
			p.positions = p.positions[1:]
		}
	}
	return p.flush()
}

// splitArray reads a JSON array, whose [ is the next byte, and passes each element to add as
// soon as it is complete. add validates the element's syntax. On failure, splitArray returns
// the element's index, or noPosition.
func splitArray(r *bufio.Reader, add func(element []byte, index int) *status.Error) (int, *status.Error) {
	_, _ = r.Discard(1)
	closed := false
	for index := 0; !closed; index++ {
		next, err := peekToken(r)
		if index == 0 && next == ']' {
			_, _ = r.Discard(1)
			break
		}
		var element []byte
		if err == nil {
			element, closed, err = readElement(r)
		}
		switch {
		case err == io.EOF:
			return index, errUnterminatedArray
		case err != nil:
			return index, asStatusError(err)
		case index == maxArrayLength:
			return noPosition, errArrayTooLong
		}
		if refusal := add(bytes.TrimRight(element, whiteSpace), index); refusal != nil {
			return index, refusal
		}
	}
	switch _, err := peekToken(r); err {
	case io.EOF:
		return noPosition, nil
	case nil:
		return noPosition, errAfterArray
	default:
		return noPosition, asStatusError(err)
	}
}

// readElement reads up to the comma or bracket that follows an element. It stops early in an
// element that nests too deep, which validation then rejects.
func readElement(r *bufio.Reader) (element []byte, last bool, err error) {
	element = make([]byte, 0, 128)
	depth := 0
	inString := false
	escaped := false
	for depth <= status.MaxDepth {
		if inString && !escaped {
			element = appendPlainText(element, r)
		}
		c, err := r.ReadByte()
		switch {
		case err != nil:
			return nil, false, err
		case len(element) > maxLineBytes:
			return nil, false, errStatusTooLarge
		case escaped:
			escaped = false
		case inString:
			escaped = c == '\\'
			inString = c != '"'
		case c == '"':
			inString = true
		case depth <= 0 && (c == ',' || c == ']'):
			return element, c == ']', nil
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
		element = append(element, c)
	}
	return element, false, nil
}

// appendPlainText moves buffered bytes of a string to element, up to a quote or a backslash.
func appendPlainText(element []byte, r *bufio.Reader) []byte {
	const maxBytes = 512 // each escape would otherwise search the whole buffer for the quote
	text, _ := r.Peek(min(r.Buffered(), maxBytes))
	for _, special := range [...]byte{'"', '\\'} {
		if i := bytes.IndexByte(text, special); i >= 0 {
			text = text[:i]
		}
	}
	element = append(element, text...)
	_, _ = r.Discard(len(text))
	return element
}

// peekToken skips white space and returns the next byte without consuming it.
func peekToken(r *bufio.Reader) (byte, error) {
	for {
		c, err := r.ReadByte()
		if err != nil {
			return 0, err
		}
		if c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			return c, r.UnreadByte()
		}
	}
}

// limitedReader fails with errBodyTooLarge once more than remaining bytes are read.
type limitedReader struct {
	source    io.Reader
	remaining int
}

func (r *limitedReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	r.remaining -= n
	if r.remaining < 0 {
		return 0, errBodyTooLarge
	}
	return n, err
}
