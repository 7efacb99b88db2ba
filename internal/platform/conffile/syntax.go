package conffile

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The errors of the parser in nats-server 2.15.2, which are plain text.
var (
	syntaxError     = regexp.MustCompile(`(?s)^Parse error on line (\d+): '(.*)'$`)
	unknownVariable = regexp.MustCompile(`(?s)^variable reference for '(.*)' on line (\d+) can not be found$`)
	badNumber       = regexp.MustCompile(`\b(integer|float) '[^']*'`)
	gotRune         = regexp.MustCompile(`'(\d+)'`)
)

// explain adds the file and line to a parser error.
func (r *reader) explain(err error) *Error {
	text := err.Error()
	locationOf := func(digits string) Location {
		line, _ := strconv.Atoi(digits) // the pattern admits only digits
		return r.location(line - preludeLines)
	}
	if m := syntaxError.FindStringSubmatch(text); m != nil {
		return locationOf(m[1]).Errorf("%s", badSyntax(m[2]))
	}
	if m := unknownVariable.FindStringSubmatch(text); m != nil {
		if len(r.opts.Variables) == 0 {
			return locationOf(m[2]).Errorf("variable '%s' can not be found: set it in the environment, or in this file above", m[1])
		}
		known := strings.Join(slices.Sorted(slices.Values(r.opts.Variables)), ", $")
		return locationOf(m[2]).Errorf("variable $%s is neither in the environment nor one of $%s", m[1], known)
	}
	flat := r.flat.String()
	lineAt := func(offset int) Location { return r.location(1 + strings.Count(flat[:offset], "\n")) }
	if strings.HasPrefix(text, "config is invalid") {
		return lineAt(len(strings.TrimRight(flat, " \t\n"))).Errorf("bad syntax: the last key has no value")
	}
	at := Location{File: r.opts.Name}
	if _, quoted, ok := strings.Cut(text, "'"); ok { // integer '99…' is out of the range
		quoted, _, _ = strings.Cut(quoted, "'")
		if i := strings.Index(flat, quoted); i >= 0 {
			at = lineAt(i)
		}
		text = fmt.Sprintf("bad value: %s; text of digits goes in quotes", maskNumber(text))
	}
	return at.Errorf("%s", text)
}

// badSyntax formats a lexer error.
func badSyntax(text string) string {
	return "bad syntax: " + humanizeRunes(text) + "; look for a missing quote, comma or brace here or above"
}

// humanizeRunes replaces the numeric runes in a lexer error with characters.
func humanizeRunes(s string) string {
	s = strings.ReplaceAll(s, "'\x00'", "the end of the file")
	s = gotRune.ReplaceAllStringFunc(s, func(q string) string {
		n, err := strconv.Atoi(strings.Trim(q, "'"))
		if err != nil || n > 0x10FFFF {
			return q
		}
		if n == 0 {
			return "the end of the file"
		}
		return strconv.QuoteRune(rune(n))
	})
	return strings.TrimSuffix(lowerFirst(s), ".")
}

// maskNumber removes the value from a parser error, because it may be a secret.
func maskNumber(s string) string {
	return badNumber.ReplaceAllString(s, "the $1 here")
}

func lowerFirst(s string) string {
	if s == "" || strings.HasPrefix(s, "BUG") {
		return s
	}
	return strings.ToLower(s[:1]) + s[1:]
}
