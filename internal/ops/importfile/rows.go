package importfile

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"unicode"
)

// maxCells limits a row, because encoding/csv takes 40 bytes for each cell, even an empty one. A
// spreadsheet has at most 16,384 columns.
const maxCells = 1 << 16

// rows reads the rows of a table.
type rows struct {
	csv  *csv.Reader
	data []byte
	line int // of the start of data
}

// newRows reads data through buffer, which it resets.
func newRows(buffer *bufio.Reader, data []byte, line int, separator rune) rows {
	buffer.Reset(bytes.NewReader(data))
	r := csv.NewReader(buffer)
	r.Comma = separator
	r.FieldsPerRecord = -1
	r.ReuseRecord = true
	r.TrimLeadingSpace = separator != '\t' // trimming tabs would drop empty cells
	// Neither psql's tables nor COPY's text format quote cells, so an array such as {"Ann Lee"}
	// has bare quotes.
	r.LazyQuotes = separator == '|' || separator == '\t'
	return rows{r, data, line}
}

// next returns the next row and its line, or io.EOF. The next call reuses the slice. After invalid
// CSV, it has the cells before the fault.
func (r rows) next() (cells []string, line int, err error) {
	rest := r.data[r.csv.InputOffset():]
	for bytes.HasPrefix(rest, []byte("\n")) || bytes.HasPrefix(rest, []byte("\r\n")) {
		rest = rest[1:]
	}
	if r.countCells(rest) > maxCells {
		line = r.line + bytes.Count(r.data[:len(r.data)-len(rest)], []byte("\n"))
		return nil, line, fmt.Errorf("%w: line %d: the row has more than %d cells: remove the extra separators", ErrFormat, line, maxCells)
	}
	cells, err = r.csv.Read()
	if bad, ok := errors.AsType[*csv.ParseError](err); ok { // after a stray quote, row boundaries are unknown
		line = r.line + bad.StartLine - 1
		return cells, line, fmt.Errorf("%w: line %d: invalid CSV: %w", ErrFormat, line, bad.Err)
	}
	if err != nil {
		return nil, 0, err
	}
	line, _ = r.csv.FieldPos(0)
	return cells, r.line + line - 1, nil
}

// countCells counts the cells of the row at the start of data, up to one more than maxCells. For
// invalid CSV, the count is at least that of the cells before the fault.
func (r rows) countCells(data []byte) int {
	separator := byte(r.csv.Comma)
	for cells := 1; ; cells++ {
		if r.csv.TrimLeadingSpace {
			data = bytes.TrimLeftFunc(data, func(c rune) bool { return c != '\n' && unicode.IsSpace(c) })
		}
		if len(data) > 0 && data[0] == '"' {
			data = r.afterQuotes(data[1:])
		}
		for len(data) > 0 && data[0] != separator && data[0] != '\n' {
			data = data[1:]
		}
		if len(data) == 0 || data[0] == '\n' || cells > maxCells {
			return cells
		}
		data = data[1:]
	}
}

// afterQuotes returns what follows the quote that closes a cell.
func (r rows) afterQuotes(data []byte) []byte {
	for {
		_, data, _ = bytes.Cut(data, []byte(`"`))
		switch {
		case len(data) == 0:
			return nil
		case data[0] == '"':
			data = data[1:]
		case !r.csv.LazyQuotes, data[0] == byte(r.csv.Comma), data[0] == '\n', bytes.HasPrefix(data, []byte("\r\n")):
			return data
		}
	}
}
