package importfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// isJSONDocument reports whether start is the beginning of a JSON array, or of multi-line
// objects as printed by jq.
func isJSONDocument(start []byte) bool {
	if rest, isArray := bytes.CutPrefix(start, []byte("[")); isArray {
		rest = bytes.TrimSpace(rest)
		return len(rest) == 0 || rest[0] == '{' || rest[0] == ']'
	}
	first, _, _ := bytes.Cut(start, []byte("\n"))
	if !bytes.HasPrefix(first, []byte("{")) || json.Valid(first) {
		return false
	}
	// Distinguish a multi-line object from JSON lines with a malformed first line.
	return string(bytes.TrimSpace(first)) == "{" || json.NewDecoder(bytes.NewReader(start)).Decode(new(json.RawMessage)) == nil
}

// hasObjectLine reports whether some line is a JSON object with fields.
func hasObjectLine(head []byte) bool {
	for line := range bytes.Lines(head) {
		var fields map[string]json.RawMessage
		if bytes.Contains(line, []byte("{")) && json.Unmarshal(line, &fields) == nil && len(fields) > 0 {
			return true
		}
	}
	return false
}

// readLines reads JSON lines as a stream. A bad line does not affect the others.
func (r *reader) readLines(in *bufio.Reader) error {
	for {
		line, err := readLine(in, r.maxBytes)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, ErrTooLong) {
			return fmt.Errorf("line %d: %w", r.lines+1, err)
		}
		r.lines++
		// Files that were concatenated have a byte order mark on later lines too.
		line = bytes.TrimRight(bytes.TrimPrefix(line, []byte(textenc.BOM)), " \t\r\n")
		if err == nil && len(line) == 0 {
			continue
		}
		if err := r.emitObject(Record{Line: r.lines, JSON: line, Err: err}); err != nil {
			return err
		}
	}
}

// readLine returns the next line, including its terminator if it has one, or io.EOF. It skips a
// line that is longer than limit and returns ErrTooLong.
func readLine(r *bufio.Reader, limit int) ([]byte, error) {
	var line []byte
	tooLong := false
	for {
		part, err := r.ReadSlice('\n')
		if tooLong = tooLong || len(line)+len(part) > limit; !tooLong {
			line = append(line, part...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
		case err != nil && !errors.Is(err, io.EOF):
			return nil, err
		case tooLong:
			return nil, ErrTooLong
		case err == nil || len(line) > 0:
			return line, nil
		default:
			return nil, err
		}
	}
}

// readDocument reads a sequence of objects and arrays of objects. Nothing after a syntax
// error can be trusted, so one fails the whole file before anything is imported.
func (r *reader) readDocument(data []byte) error {
	if err := splitDocument(data, func(int, []byte) error { return nil }); err != nil {
		return err
	}
	return splitDocument(data, func(line int, value []byte) error {
		return r.emitObject(Record{Line: line, JSON: strictjson.Compact(value)}) // the decoder has checked it
	})
}

// valueLength decodes any value to its length, without the copy that json.RawMessage makes.
type valueLength int

// UnmarshalJSON implements json.Unmarshaler.
func (n *valueLength) UnmarshalJSON(value []byte) error {
	*n = valueLength(len(value))
	return nil
}

// splitDocument passes each value to visit, up to the first error.
func splitDocument(data []byte, visit func(line int, value []byte) error) error {
	var length valueLength
	var visitErr error
	d := json.NewDecoder(bytes.NewReader(data))
	line := 1
	counted := 0
	readValue := func() error {
		if err := d.Decode(&length); err != nil {
			return err
		}
		start := int(d.InputOffset()) - int(length)
		line += bytes.Count(data[counted:start], []byte("\n"))
		counted = start
		visitErr = visit(line, data[start:d.InputOffset()])
		return visitErr
	}
	for {
		rest := bytes.TrimLeft(data[d.InputOffset():], " \t\r\n")
		if len(rest) == 0 {
			return nil
		}
		var err error
		if rest[0] == '[' {
			err = readArray(d, readValue)
		} else {
			err = readValue()
		}
		if visitErr != nil {
			return visitErr
		} else if err != nil {
			return syntaxError(data, len(data)-len(rest))
		}
	}
}

func readArray(d *json.Decoder, readValue func() error) error {
	_, err := d.Token()
	for err == nil && d.More() {
		err = readValue()
	}
	if err == nil {
		_, err = d.Token()
	}
	return err
}

// syntaxError locates the error in the value that begins at start. It parses that value
// again, because the offsets of a Decoder's errors leave out the tokens it has returned.
func syntaxError(data []byte, start int) error {
	err := json.Unmarshal(data[start:], new(valueLength))
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		start += max(int(syntax.Offset)-1, 0)
	}
	return fmt.Errorf("%w: line %d: invalid JSON: %w", ErrFormat, 1+bytes.Count(data[:start], []byte("\n")), err)
}
