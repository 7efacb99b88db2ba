// Package importfile reads the files that `statuswire conversation import` accepts (JSON
// lines, a JSON array, CSV and psql's tables) and turns each conversation into one line of
// JSON. The admin service validates and stores those; admin/adminclient sends them.
package importfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

const (
	// headBytes is how much of a file is examined to recognize its format.
	headBytes = 64 << 10
	// maxBufferedBytes limits the formats that must be read into memory completely: tables and
	// JSON arrays. JSON lines have no limit.
	maxBufferedBytes = 256 << 20
)

// ErrFormat is wrapped by the error for a file that cannot be imported at all.
var ErrFormat = errors.New("nothing was imported")

// ErrTooLong is the Record.Err of a conversation that is longer than the limit.
var ErrTooLong = errors.New("the conversation is too long")

// ErrTooMany is returned by Check.
var ErrTooMany = errors.New("the file has too many conversations")

// Record is one conversation of a file.
type Record struct {
	Line int    // 1-based line of the record's start, or of Err
	JSON []byte // one line without terminator; nil if Err is set
	Err  error  // why it cannot be imported
}

// Summary describes a file after it has been read.
type Summary struct {
	Lines    int // including empty lines
	Warnings []string
}

// Read calls each for every conversation of the file, in order, until that returns an
// error. A conversation of more than maxBytes of JSON has the error ErrTooLong.
func Read(file io.Reader, maxBytes int, each func(Record) error) (Summary, error) {
	return read(file, maxBytes, math.MaxInt, each)
}

// Check returns the error that Read would, or ErrTooMany as soon as the file turns out to have more
// than maxRecords conversations.
func Check(file io.Reader, maxBytes, maxRecords int) error {
	records := 0
	_, err := read(file, maxBytes, maxRecords, func(Record) error {
		records++
		if records > maxRecords {
			return ErrTooMany
		}
		return nil
	})
	return err
}

func read(file io.Reader, maxBytes, maxRecords int, each func(Record) error) (Summary, error) {
	text, err := textenc.NewReader(file)
	if errors.Is(err, textenc.ErrWide) {
		err = fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if err != nil {
		return Summary{}, err
	}
	r := reader{maxBytes: maxBytes, maxRecords: maxRecords, each: each, lineOf: map[string]int{}}
	err = r.read(bufio.NewReaderSize(text, headBytes))
	return Summary{Lines: r.lines, Warnings: r.warnings.list()}, err
}

type reader struct {
	maxBytes   int
	maxRecords int // of a table, which is collected before each is called
	each       func(Record) error
	lines      int
	lineOf     map[string]int // the last line with each id
	warnings   warnings
}

func (r *reader) read(in *bufio.Reader) error {
	head, err := in.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	start := bytes.TrimSpace(head)
	if isJSONDocument(start) {
		return r.readBuffered(in, r.readDocument)
	}
	if len(start) == 0 || start[0] == '{' || hasObjectLine(start) {
		return r.readLines(in)
	}
	if h, found := findHeader(withNewlines(head)); found {
		return r.readBuffered(in, func(data []byte) error { return r.readTable(data, h) })
	}
	return unknownFormat(head)
}

// readBuffered reads the rest of the file into memory and passes it to parse.
func (r *reader) readBuffered(in io.Reader, parse func([]byte) error) error {
	data, err := io.ReadAll(io.LimitReader(in, maxBufferedBytes+1))
	if err != nil {
		return err
	}
	if len(data) > maxBufferedBytes {
		return fmt.Errorf("%w: the file is larger than %d MiB: split it, or use JSON lines, which have no limit", ErrFormat, maxBufferedBytes>>20)
	}
	data = withNewlines(data)
	if fault := textenc.Check(data); fault != nil {
		return fmt.Errorf("%w: line %d, %w: save the file as UTF-8 (in Excel: CSV UTF-8)", ErrFormat, fault.Line, fault)
	}
	r.lines = 1 + bytes.Count(bytes.TrimSuffix(data, []byte("\n")), []byte("\n"))
	return parse(data)
}

// withNewlines converts a file whose lines end in a lone CR, as "CSV (Macintosh)" does.
func withNewlines(data []byte) []byte {
	if bytes.Contains(data, []byte("\n")) {
		return data
	}
	return bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
}

// emit passes a record to the callback.
func (r *reader) emit(record Record) error {
	if len(record.JSON) > r.maxBytes {
		record = Record{Line: record.Line, Err: ErrTooLong}
	}
	return r.each(record)
}

// emitObject is emit for a record of a JSON file. It warns if the record repeats an ID.
func (r *reader) emitObject(record Record) error {
	var c struct{ ID json.RawMessage }
	if len(record.JSON) <= r.maxBytes && json.Unmarshal(record.JSON, &c) == nil && c.ID != nil {
		id := string(c.ID)
		_ = json.Unmarshal(c.ID, &id) // a numeric ID keeps its literal text
		if earlier, repeated := r.lineOf[id]; repeated {
			r.warnings.addf("line %d and line %d have the same id %.80q: the later one replaces the earlier one", earlier, record.Line, id)
		}
		r.lineOf[id] = record.Line
	}
	return r.emit(record)
}

func unknownFormat(head []byte) error {
	switch {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0")):
		return fmt.Errorf("%w: the file is a spreadsheet or a zip archive: save it as CSV", ErrFormat)
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return fmt.Errorf("%w: the file is compressed with gzip: decompress it first", ErrFormat)
	}
	return fmt.Errorf("%w: unknown file format: use JSON lines, a JSON array, or CSV with a header row that has the columns id and owner", ErrFormat)
}

// maxWarnings bounds the warnings about one file.
const maxWarnings = 20

type warnings struct {
	kept    []string
	omitted int
}

func (w *warnings) addf(format string, args ...any) {
	if len(w.kept) == maxWarnings {
		w.omitted++
		return
	}
	w.kept = append(w.kept, fmt.Sprintf(format, args...))
}

func (w *warnings) list() []string {
	if w.omitted == 0 {
		return w.kept
	}
	return append(w.kept, fmt.Sprintf("and %d more warnings", w.omitted))
}
