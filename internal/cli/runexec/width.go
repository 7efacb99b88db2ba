package runexec

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// widthCode is a private control sequence, which terminals ignore. The run element wraps its last
// rows, and those that follow, at this many columns.
const widthCode = "\x1b[?%dy"

const tabColumns = 8

// widthStream adds the terminal's width to the output of a screenStream, whose writes have only whole
// codes. A program counts rows when it moves the cursor, and a line that has wrapped is several. The
// width precedes each first move after such a line, so the end of a log has it too, and plain text
// stays plain.
type widthStream struct {
	to      io.WriteCloser
	measure func() int

	columns   int // 0 if unknown
	announced int
	column    int // as if no line wrapped
	saved     int
	widest    int // the highest column since the width was announced
	hasMoved  bool
	held      string // a carriage return, until it is known whether it only ends a line
}

func (s *widthStream) Write(p []byte) (int, error) {
	s.columns = cmp.Or(s.measure(), s.columns)
	rest := s.held + string(p)
	s.held = ""
	out := make([]byte, 0, len(rest))
	for rest != "" {
		if rest == "\r" && s.isDue() {
			s.held = rest
			break
		}
		size, needsWidth := s.advance(rest)
		s.widest = max(s.widest, s.column)
		if needsWidth && s.isDue() {
			out = fmt.Appendf(out, widthCode, s.columns)
			s.announced = s.columns
			s.widest = 0
		}
		out = append(out, rest[:size]...)
		rest = rest[size:]
	}
	_, err := s.to.Write(out)
	return len(p), err
}

func (s *widthStream) Close() error {
	_, _ = io.WriteString(s.to, s.held) // the buffer takes everything
	return s.to.Close()
}

// isDue reports whether a reader's rows may differ from the terminal's.
func (s *widthStream) isDue() bool {
	hasWrapped := s.columns > 0 && s.widest > s.columns
	isResized := s.announced != 0 && s.announced != s.columns
	return hasWrapped || isResized
}

// advance moves the column over the first character or code of text, and returns its size.
func (s *widthStream) advance(text string) (size int, needsWidth bool) {
	r, size := utf8.DecodeRuneInString(text)
	switch r {
	case '\x1b':
		code := text[len("\x1b["):]
		end := strings.IndexFunc(code, func(r rune) bool { return r >= '@' })
		return len("\x1b[") + end + 1, s.applyCode(code[:end], code[end])
	case '\r':
		s.column = 0
		return size, !strings.HasPrefix(text, "\r\n") && !strings.HasPrefix(text, "\r\r")
	case '\n':
		s.column = 0
	case '\b':
		s.column = max(s.column-1, 0)
	case '\t':
		s.column += tabColumns - s.column%tabColumns
	default:
		s.column += columnsOf(r)
	}
	// After a move, a line may wrap into a row that has text. An invalid rune may be half of a character.
	return size, s.hasMoved && s.announced != s.columns && r != utf8.RuneError
}

// applyCode reports whether the code moves the cursor or erases.
func (s *widthStream) applyCode(parameters string, final byte) bool {
	first, second, _ := strings.Cut(parameters, ";")
	switch final {
	case 'm':
		return false
	case 'C':
		s.column += countOf(first)
	case 'D':
		s.column = max(s.column-countOf(first), 0)
	case 'E', 'F':
		s.column = 0
	case 'G':
		s.column = countOf(first) - 1
	case 'H', 'f':
		s.column = countOf(second) - 1
	case 's':
		s.saved = s.column
	case 'u':
		s.column = s.saved
	}
	s.hasMoved = true
	return true
}

func countOf(parameter string) int {
	n, _ := strconv.ParseUint(parameter, 10, 16) // a missing one means 1
	return max(int(n), 1)
}

func columnsOf(r rune) int {
	if r >= ' ' && r <= '~' {
		return 1
	}
	if unicode.In(r, unicode.Cc, unicode.Cf, unicode.Mn) {
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}
