package shorten

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/termtext"
)

// previewLength is the most characters in a preview, apart from the ellipsis.
const previewLength = 160

// PreviewBytes is how much of a text Beginning and End look at.
const PreviewBytes = previewLength * utf8.UTFMax

// dataStart matches the beginning of JSON, a JSON text sequence (RFC 7464) or server-sent
// events, but not of "[1/3] build".
var dataStart = regexp.MustCompile(`^\s*([{\x1e]|\[\s*([\[\]{"]|$)|data: ?[\[{])`)

// Readable reports whether text that begins like this is meant for people.
func Readable(beginning string) bool {
	beginning = termtext.Strip(beginning)
	return strings.TrimSpace(beginning) != "" && !dataStart.MatchString(beginning)
}

// Beginning returns the beginning of a text as one short line, without terminal codes.
func Beginning(text string) string {
	text = withoutOverwritten(termtext.Strip(text))
	line := []rune(oneLine(Text(text, PreviewBytes)))
	if len(line) <= previewLength && len(text) <= PreviewBytes {
		return string(line)
	}
	return string(line[:min(len(line), previewLength)]) + ellipsis
}

// End returns the end of a text as one short line. The text may begin within a character, so the
// caller removes terminal codes, with a termtext.Stripper.
func End(text string) string {
	text = withoutOverwritten(text)
	line := []rune(oneLine(strings.ToValidUTF8(text[max(len(text)-PreviewBytes, 0):], "")))
	if len(line) <= previewLength && len(text) <= PreviewBytes {
		return string(line)
	}
	end := string(line[max(len(line)-previewLength, 0):])
	if word, rest, ok := strings.Cut(end, " "); ok && len(word) < 20 { // it may be incomplete
		end = rest
	}
	return ellipsis + end
}

// withoutOverwritten keeps of each line what follows its last carriage return, as a progress bar means it.
func withoutOverwritten(text string) string {
	if !strings.Contains(text, "\r") {
		return text
	}
	var kept strings.Builder
	for line := range strings.Lines(text) {
		kept.WriteString(line[strings.LastIndexByte(strings.TrimRight(line, "\r\n"), '\r')+1:])
	}
	return kept.String()
}

func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }), " ")
}
