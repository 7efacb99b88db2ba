package publishapi

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxLineBytes leaves room for a byte order mark and white space around a status.
	maxLineBytes = status.MaxMessageBytes + 1<<10
	// A stream's buffer grows while reads fill it, so a slow stream needs little memory.
	minBufferBytes = 4 << 10
	maxBufferBytes = 128 << 10

	whiteSpace = " \t\r\n"
)

var errStatusTooLarge = status.ErrTooLarge.Withf("status has more than %d bytes: shorten it", status.MaxMessageBytes)

// readStream publishes the lines of the body as they arrive.
func (p *publication) readStream() *failure {
	var earlier progress
	var refusal *status.Error
	buf := make([]byte, 0, minBufferBytes) // holds an incomplete line between reads
	line := 1
	p.request.SetReadTimeout(p.api.opts.IdleTimeout)
	for {
		carried := len(buf)
		firstLine := line
		n, err := p.request.Read(buf[carried:cap(buf)])
		buf = buf[:carried+n]
		complete := 0
		if err == io.EOF { // the last line needs no line feed
			complete = len(buf)
		} else if i := bytes.LastIndexByte(buf[carried:], '\n'); i >= 0 {
			complete = carried + i + 1
		}
		for text := range bytes.Lines(buf[:complete]) {
			if refusal = p.addLine(text, line, &earlier); refusal != nil {
				break
			}
			line++
		}
		if f := p.flush(); f != nil {
			return f
		}
		rest := buf[complete:]
		switch {
		case refusal != nil:
			return p.reject(refusal, line)
		case err == io.EOF:
			return nil
		case err != nil:
			return p.reject(asStatusError(err), line)
		case len(rest) > maxLineBytes:
			return p.reject(p.improveError(errStatusTooLarge, rest), line)
		case len(rest) == 0:
			p.request.SetReadTimeout(p.api.opts.IdleTimeout)
		case carried == 0 || line > firstLine: // a new line has begun
			p.request.SetReadTimeout(p.api.opts.BodyTimeout)
		}
		if len(buf) == cap(buf) && cap(buf) < maxBufferBytes {
			buf = make([]byte, 0, 2*cap(buf))
		}
		buf = append(buf[:0], rest...)
	}
}

func (p *publication) addLine(text []byte, line int, earlier *progress) *status.Error {
	if text = httpapi.TrimJSON(text); len(text) == 0 {
		return nil
	}
	if !p.keyScoped && status.WellFormed(text) {
		p.scopeKey(text)
		var refusal *status.Error
		if *earlier, refusal = p.findProgress(); refusal != nil {
			return refusal
		}
	}
	if p.stored >= earlier.stored {
		return p.improveError(p.add(text, line), text)
	}
	category, err := status.CategoryOf(text)
	if err != nil { // an invalid line cannot have been stored earlier
		return p.improveError(asStatusError(err), text)
	}
	p.statusesRead++
	return p.skip(*earlier, p.runSumOf(text, category))
}

// improveError replaces the error for a payload that holds several statuses with one that names
// the likely cause.
func (p *publication) improveError(refusal *status.Error, payload []byte) *status.Error {
	mayHoldSeveral := refusal != nil && (refusal.Is(status.ErrNotJSON) || refusal == errStatusTooLarge)
	if !mayHoldSeveral {
		return refusal
	}
	var first json.RawMessage
	values := json.NewDecoder(bytes.NewReader(payload))
	if err := values.Decode(&first); err != nil {
		return refusal
	}
	if first[0] != '{' || !bytes.HasPrefix(httpapi.TrimJSON(payload[values.InputOffset():]), []byte("{")) {
		return refusal
	}
	if p.format == formatStream {
		return refusal.Withf("the line has more than one status: end each with a line feed, which curl --data-binary keeps and curl -d removes")
	}
	return refusal.Withf("the body has more than one status: send an array, or one per line with Content-Type: application/x-ndjson")
}
