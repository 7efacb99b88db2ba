package status

import (
	"bytes"
	"fmt"
	"regexp"
	"time"
)

// timestampLayout is the format of the arrival time: UTC, with milliseconds.
const timestampLayout = "2006-01-02T15:04:05.000Z07:00"

// timestamp validates the publisher's timestamp. It returns the replacement in UTC, or nil if
// none is needed.
func (e *envelope) timestamp(payload []byte) ([]byte, *Error) {
	raw := e.value(payload, fieldTimestamp)
	if raw == nil {
		return nil, nil
	}
	if raw[0] != '"' {
		return nil, ErrBadTimestamp.Withf(`timestamp is %s: write it as "2024-01-19T12:00:00Z"`, describeType(raw))
	}
	text := raw[1 : len(raw)-1]
	if bytes.IndexByte(text, '\\') >= 0 {
		text = []byte(unquote(raw))
	}
	t, canonical, ok := parseRFC3339(text)
	if !ok {
		return nil, ErrBadTimestamp.Withf("timestamp %s is not RFC 3339: write it as 2024-01-19T12:00:00Z", Quote(string(text)))
	}
	if canonical && text[len(text)-1] == 'Z' {
		return nil, nil
	}
	inUTC, err := t.UTC().AppendText(make([]byte, 0, len(time.RFC3339Nano)))
	if err != nil {
		return nil, ErrBadTimestamp.Withf("timestamp %s is outside the years 0000 to 9999 in UTC", Quote(string(text)))
	}
	return inUTC, nil
}

// ParseTime parses an RFC 3339 timestamp such as "2024-01-19T12:00:00Z" and returns it in UTC.
// Unlike package time, it rejects malformed fields, and accepts lower-case t and z, the spellings
// of databases and standard libraries (a space for T; the zones +01, +0100 and UTC, also after a
// space), and leap seconds. A leap second (23:59:60 UTC at the end of a month) becomes the first
// second of the next day, as in POSIX, because few consumers can parse the other form.
func ParseTime(text string) (time.Time, error) {
	t, _, ok := parseRFC3339([]byte(text))
	if !ok {
		return time.Time{}, fmt.Errorf("%s is not RFC 3339: write it as 2024-01-19T12:00:00Z", Quote(text))
	}
	t = t.UTC()
	if t.Year() < 0 || t.Year() > 9999 {
		return time.Time{}, fmt.Errorf("%s is outside the years 0000 to 9999 in UTC", Quote(text))
	}
	return t, nil
}

// parseRFC3339 parses a timestamp. canonical is true if it uses no other spelling, lower-case
// letters or leap second, which many parsers reject.
func parseRFC3339(text []byte) (t time.Time, canonical, ok bool) {
	if !looksLikeRFC3339(text) {
		if text = respell(text); !looksLikeRFC3339(text) {
			return t, false, false
		}
		t, _, ok = parseRFC3339(text)
		return t, false, ok
	}
	if t.UnmarshalText(text) == nil {
		return t, true, true
	}
	text = bytes.ToUpper(text)
	const seconds = len("0000-00-00T00:00:")
	isLeapSecond := string(text[seconds:seconds+2]) == "60"
	if isLeapSecond {
		copy(text[seconds:], "59")
	}
	if t.UnmarshalText(text) != nil {
		return t, false, false
	}
	if !isLeapSecond {
		return t, false, true
	}
	next := t.Add(time.Second)
	return next, false, startsMonth(next.UTC())
}

var otherSpelling = regexp.MustCompile(`^([\d-]{10})[Tt ]([\d:.]+) ?(?:[Zz]|UTC|([+-]\d\d)(?::?(\d\d))?)$`)

// respell rewrites a timestamp in a related format as RFC 3339. It returns nil for other text.
func respell(text []byte) []byte {
	m := otherSpelling.FindSubmatch(text)
	switch {
	case m == nil:
		return nil
	case m[3] == nil:
		return fmt.Appendf(nil, "%sT%sZ", m[1], m[2])
	}
	return fmt.Appendf(nil, "%sT%s%s:%02s", m[1], m[2], m[3], m[4])
}

// startsMonth reports whether t is within the first second of a month. RFC 3339, section 5.7,
// allows leap seconds only at the end of a month. They are announced just six months ahead, so
// every month is accepted.
func startsMonth(t time.Time) bool {
	return t.Day() == 1 && t.Hour() == 0 && t.Minute() == 0 && t.Second() == 0
}

// looksLikeRFC3339 checks the syntax more strictly than package time, which as of Go 1.26
// accepts one-digit hours, a decimal comma and zone offsets of any size. It leaves the range
// checks of the date and time to package time.
func looksLikeRFC3339(text []byte) bool {
	rest, ok := matchShape(text, "0000-00-00T00:00:00")
	if !ok {
		return false
	}
	if len(rest) > 0 && rest[0] == '.' {
		digits := 1
		for digits < len(rest) && isDigit(rest[digits]) {
			digits++
		}
		if digits == 1 {
			return false
		}
		rest = rest[digits:]
	}
	if string(rest) == "Z" || string(rest) == "z" {
		return true
	}
	if len(rest) == 0 || (rest[0] != '+' && rest[0] != '-') {
		return false
	}
	zone, ok := matchShape(rest[1:], "00:00")
	return ok && len(zone) == 0 && string(rest[1:3]) <= "23" && string(rest[4:6]) <= "59"
}

// matchShape matches the start of text against shape, in which 0 stands for any digit, and
// returns the rest.
func matchShape(text []byte, shape string) (rest []byte, ok bool) {
	if len(text) < len(shape) {
		return nil, false
	}
	for i := range len(shape) {
		switch {
		case shape[i] == '0' && isDigit(text[i]), shape[i] == text[i], shape[i] == 'T' && text[i] == 't':
			continue
		}
		return nil, false
	}
	return text[len(shape):], true
}
