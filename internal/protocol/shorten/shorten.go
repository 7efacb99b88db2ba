// Package shorten makes previews, and cuts descriptive text to its limit. Rejecting such text would let a report harm the
// work: a run whose stack trace is too long could not even fail. The run service uses it, and
// so does the Go library, whose requests must fit into a NATS message.
package shorten

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"sort"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	maxTitleBytes    = 512
	maxQuestionBytes = 4 << 10
	maxErrorBytes    = 4 << 10 // as JSON

	// minStringBytes is the length below which the strings in an error are no longer useful.
	minStringBytes = 64
	// bytesPerItem relates the two cuts: an array keeps one item for so many bytes that a string keeps.
	bytesPerItem = 16
	// ellipsis shows users that they do not see the whole question.
	ellipsis = "…"
)

// Request cuts the title, the question's text and the errors of a request. Questions that differ
// only in what is cut must stay different, so a long one ends with the SHA-256 of its whole text.
// Cutting a request again changes nothing. The npm and Python libraries produce the same form.
func Request(r *status.RunRequest) {
	r.Title = Text(r.Title, maxTitleBytes)
	r.Error = value(r.Error, maxErrorBytes)
	r.InternalError = value(r.InternalError, maxErrorBytes)
	if len(r.Text) > maxQuestionBytes+hex.EncodedLen(sha256.Size) {
		r.Text = Text(r.Text, maxQuestionBytes) + digestOf(r.Text)
	}
}

// Question takes a text that Request has left, and returns what users see of it. If that is not
// all, digest identifies the whole text.
func Question(text string) (shown, digest string) {
	if len(text) <= maxQuestionBytes {
		return text, ""
	}
	return Text(text, maxQuestionBytes-len(ellipsis)) + ellipsis, digestOf(text)
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// Text returns the whole characters in the first maxBytes of s.
func Text(s string, maxBytes int) string {
	if len(s) <= maxBytes {
		return s
	}
	for maxBytes > 0 && !utf8.RuneStart(s[maxBytes]) {
		maxBytes--
	}
	return s[:maxBytes]
}

// value cuts the longest strings and arrays of a JSON value, so that an object keeps its fields.
// If that is not enough, the result is the beginning of the JSON as a string.
func value(raw json.RawMessage, maxBytes int) json.RawMessage {
	if len(raw) <= maxBytes {
		return raw
	}
	decoded, ok := decodeShortened(raw, maxBytes)
	encode := func(stringBytes int) []byte {
		data, _ := strictjson.Encode(limited(decoded, stringBytes)) // decoded JSON always encodes
		return data
	}
	keepsShape := ok && (raw[0] == '"' || len(encode(minStringBytes)) <= maxBytes)
	if !keepsShape {
		decoded = string(raw[:min(len(raw), maxBytes+1)])
	}
	return encode(sort.Search(maxBytes, func(n int) bool { return len(encode(n+1)) > maxBytes }))
}

// decodeShortened decodes a value without the ends of arrays that cannot fit into maxBytes. ok is
// false if it is invalid, or has too many values even then.
func decodeShortened(raw json.RawMessage, maxBytes int) (v any, ok bool) {
	if !json.Valid(raw) {
		return nil, false
	}
	raw = bytes.TrimSpace(raw)
	for items := maxBytes / bytesPerItem; !ok && items >= minStringBytes/bytesPerItem; items /= 2 {
		left := maxBytes
		v = decode(raw, items, &left)
		ok = left >= 0
	}
	return v, ok
}

// decode keeps the first items of each array. It counts the values down from left, and stops below 0.
func decode(raw json.RawMessage, items int, left *int) any {
	switch *left--; raw[0] {
	case '"':
		s, _ := strictjson.Text(raw)
		return s
	case '[':
		list := []any{}
		for _, item := range strictjson.Entries(raw) {
			if len(list) == items || *left < 0 {
				break
			}
			list = append(list, decode(item, items, left))
		}
		return list
	case '{':
		fields := map[string]any{}
		for rawName, field := range strictjson.Entries(raw) {
			if *left < 0 {
				break
			}
			name, _ := strictjson.Text(rawName)
			fields[name] = decode(field, items, left)
		}
		return fields
	}
	return raw
}

// limited copies v with at most stringBytes in each string, and arrays cut in proportion.
func limited(v any, stringBytes int) any {
	switch v := v.(type) {
	case string:
		return Text(v, stringBytes)
	case []any:
		items := make([]any, min(len(v), stringBytes/bytesPerItem))
		for i := range items {
			items[i] = limited(v[i], stringBytes)
		}
		return items
	case map[string]any:
		fields := make(map[string]any, len(v))
		for name, field := range v {
			fields[name] = limited(field, stringBytes)
		}
		return fields
	}
	return v
}
