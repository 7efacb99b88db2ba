// Package termtext makes untrusted prose and logs safe to print on a terminal. Unlike
// strconv.Quote, it keeps backslashes, tabs and the joiners in emoji. Packages follow and
// apiclient use it. It also removes terminal codes from text that is shown elsewhere.
package termtext

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// Line escapes the characters that control a terminal, break a line or reorder text.
func Line(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Control sequences of ECMA-48, which set colours and move the cursor.
var (
	sequence      = regexp.MustCompile(`\x1b\[[0-?]{0,64}[@-~]`)
	sequenceStart = regexp.MustCompile(`\x1b(\[[0-?]{0,64})?$`)
)

// Filter cleans text that arrives in pieces of whole characters. It removes control sequences,
// turns CR and CRLF into LF, and applies Line to each line. The zero value is ready to use.
type Filter struct {
	held    string // may be the beginning of a control sequence
	afterCR bool
}

// Next returns what can be printed after the piece has arrived.
func (f *Filter) Next(piece string) string {
	text := f.held + piece
	f.held = sequenceStart.FindString(text)
	text = sequence.ReplaceAllString(text[:len(text)-len(f.held)], "")
	var b strings.Builder
	for text != "" {
		end := strings.IndexAny(text, "\r\n")
		if end < 0 {
			f.afterCR = false
			return b.String() + Line(text)
		}
		if end > 0 || !f.afterCR {
			b.WriteString(Line(text[:end]) + "\n")
		}
		f.afterCR = text[end] == '\r'
		text = text[end+1:]
	}
	return b.String()
}

// Text cleans a complete text as Filter does.
func Text(text string) string {
	var f Filter
	clean := f.Next(text)
	return clean + Line(f.held)
}
