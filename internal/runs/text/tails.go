package text

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// Tails collects the end of each part from the chunks of a text.
type Tails struct {
	maxBytes int
	ends     map[string][]byte
	sizes    map[string]int // of the whole parts
	parts    Parts
}

// NewTails returns a collector that keeps maxBytes of each part.
func NewTails(maxBytes int) *Tails {
	return &Tails{max(maxBytes, 0), map[string][]byte{}, map[string]int{}, Parts{}}
}

// Add takes the next chunk.
func (t *Tails) Add(c Chunk) {
	keep := t.maxBytes + utf8.UTFMax // Parts never reaches a split character
	t.parts.AddChunk(c)
	for name, text := range c.Parts {
		if c.replaces(name) {
			t.ends[name] = nil
			t.sizes[name] = 0
		}
		t.sizes[name] += len(text)
		end := append(t.ends[name], text...)
		t.ends[name] = end[max(len(end)-keep, 0):]
	}
}

// Categories returns the categories of the chunks that the ends are from.
func (t *Tails) Categories() Parts { return maps.Clone(t.parts) }

// Parts returns the ends, and how many bytes precede those that are cut. Short parts stay whole, and
// the long ones share the rest equally. Together they take at most maxBytes as JSON.
func (t *Tails) Parts(maxBytes int) (parts map[string]string, omitted map[string]int) {
	parts = map[string]string{}
	omitted = map[string]int{}
	bySize := func(a, b string) int { return cmp.Or(t.sizes[a]-t.sizes[b], cmp.Compare(a, b)) }
	left := max(min(maxBytes, t.maxBytes), 0)
	for i, name := range slices.SortedFunc(maps.Keys(t.ends), bySize) {
		end, used := endWithin(string(t.ends[name]), left/(len(t.ends)-i))
		if len(end) < t.sizes[name] {
			if _, lines, _ := strings.Cut(end, "\n"); len(lines) > len(end)/2 {
				end = lines
			}
			omitted[name] = t.sizes[name] - len(end)
		}
		parts[name] = end
		left -= used
	}
	return parts, omitted
}

// endWithin returns the longest end of text that takes at most maxBytes as JSON, and that size.
func endWithin(text string, maxBytes int) (end string, used int) {
	start := len(text)
	for start > 0 {
		r, size := utf8.DecodeLastRuneInString(text[:start])
		encoded := size
		switch {
		case r == '"', r == '\\', r == '\n', r == '\r', r == '\t':
			encoded = len(`\n`)
		case r < ' ', r == '\u2028', r == '\u2029':
			encoded = len(`\u0000`)
		}
		if used+encoded > maxBytes {
			break
		}
		start -= size
		used += encoded
	}
	return text[start:], used
}
