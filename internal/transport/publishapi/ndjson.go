package publishapi

import (
	"bytes"
	"io"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// maxLineBytes leaves room for a byte order mark and white space around a status.
	maxLineBytes = status.MaxMessageBytes + 1<<10
	// A stream's buffer grows while reads fill it, so a slow stream needs little memory.
	minBufferBytes = 4 << 10
	maxBufferBytes = 128 << 10

	byteOrderMark = "\ufeff"
	whiteSpace    = " \t\r\n"
)

var errStatusTooLarge = status.ErrTooLarge.Withf("status has more than %d bytes: shorten it", status.MaxMessageBytes)

func trim(payload []byte) []byte {
	return bytes.Trim(bytes.TrimPrefix(payload, []byte(byteOrderMark)), whiteSpace)
}

// readStream publishes the lines of the body as they arrive.
func (p *publication) readStream(b *body) *failure {
	earlier, refusal := p.findProgress()
	if refusal != nil {
		return p.reject(refusal, nowhere)
	}
	buf := make([]byte, 0, minBufferBytes) // the beginning of a line
	line := 1
	b.until(time.Now().Add(p.api.opts.IdleTimeout))
	for {
		begun, firstLine := len(buf), line
		n, err := b.Read(buf[begun:cap(buf)])
		buf = buf[:begun+n]
		complete := 0
		if err == io.EOF { // only then is a line without a line feed known to be whole
			complete = len(buf)
		} else if i := bytes.LastIndexByte(buf[begun:], '\n'); i >= 0 {
			complete = begun + i + 1
		}
		for text := range bytes.Lines(buf[:complete]) {
			if refusal = p.addLine(text, line, earlier); refusal != nil {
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
			return p.reject(errStatusTooLarge, line)
		case len(rest) == 0:
			b.until(time.Now().Add(p.api.opts.IdleTimeout))
		case begun == 0 || line > firstLine: // a new line has begun
			b.until(time.Now().Add(p.api.opts.BodyTimeout))
		}
		if len(buf) == cap(buf) && cap(buf) < maxBufferBytes {
			buf = make([]byte, 0, 2*cap(buf))
		}
		buf = append(buf[:0], rest...)
	}
}

func (p *publication) addLine(text []byte, line int, earlier progress) *status.Error {
	if text = trim(text); len(text) == 0 {
		return nil
	}
	if p.skip(earlier) {
		p.taken++
		return nil
	}
	return p.add(text, line)
}
