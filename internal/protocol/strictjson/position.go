package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"
)

// SyntaxError returns the first syntax error of a JSON text with its line and column, or nil if the text
// is valid. Both count from 1, and the column counts characters.
func SyntaxError(data []byte) error {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage)))
	if !ok {
		return nil
	}
	before := data[:max(syntax.Offset-1, 0)]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("%w at line %d, column %d", syntax, line, column)
}

// WithPosition adds SyntaxError to an ErrNotObject. It returns any other error unchanged.
func WithPosition(data []byte, err error) error {
	if !errors.Is(err, ErrNotObject) {
		return err
	}
	if syntax := SyntaxError(data); syntax != nil {
		return fmt.Errorf("%w: %w", err, syntax)
	}
	return err
}
