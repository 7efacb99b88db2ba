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
	// ellipsis shows users that they do not see the whole question.
	ellipsis = "…"
)

// Request cuts the title, the question's text and the error of a request. Questions that differ
// only in what is cut must stay different, so a long one ends with the SHA-256 of its whole text.
// Cutting a request again changes nothing. The npm and Python libraries produce the same form.
func Request(r *status.RunRequest) {
	r.Title, r.Error = Text(r.Title, maxTitleBytes), value(r.Error, maxErrorBytes)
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
	var decoded any
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	encode := func(stringBytes int) []byte {
		data, _ := strictjson.Encode(limited(decoded, stringBytes)) // decoded JSON always encodes
		return data
	}
	if d.Decode(&decoded) != nil || raw[0] != '"' && len(encode(minStringBytes)) > maxBytes {
		decoded = string(raw)
	}
	return encode(sort.Search(maxBytes, func(n int) bool { return len(encode(n+1)) > maxBytes }))
}

// limited copies v with at most stringBytes in each string, and arrays cut in proportion.
func limited(v any, stringBytes int) any {
	switch v := v.(type) {
	case string:
		return Text(v, stringBytes)
	case []any:
		items := make([]any, min(len(v), stringBytes/16))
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
