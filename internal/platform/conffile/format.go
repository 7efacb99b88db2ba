package conffile

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Format writes a block in configuration syntax, one value per line. It also returns each
// line's source location; a built-in value gets that of the nearest enclosing value from a
// file. A Variable is written as $NAME.
func Format(root *Node) (string, []Location) {
	w := writer{step: "  "}
	w.entries(root.Block(), "", root.Location)
	return w.text.String(), w.locations
}

// FormatForParser is Format for nats-server's parser, which accepts an unknown key only if
// the text uses it as a variable. The result has a reference to each Referenced key.
// It is not indented, because the parser allocates for every space (nats-server 2.15.2).
func FormatForParser(root *Node) (string, []Location) {
	w := writer{references: true}
	w.entries(root.Block(), "", root.Location)
	return w.text.String(), w.locations
}

type writer struct {
	references bool
	step       string // indentation per level
	text       strings.Builder
	locations  []Location
}

func (w *writer) line(text string, at Location) {
	w.text.WriteString(text)
	w.text.WriteByte('\n')
	for range 1 + strings.Count(text, "\n") {
		w.locations = append(w.locations, at)
	}
}

func (w *writer) entries(block Block, indent string, outer Location) {
	var plain, references []string
	for _, key := range block.Keys() {
		if w.references && block[key].Referenced {
			w.value(quoteKey(key)+": ", block[key], indent, outer)
			references = append(references, "$"+key)
		} else {
			plain = append(plain, key)
		}
	}
	if len(references) > 0 && len(plain) > 0 { // the next line overwrites this value
		w.line(fmt.Sprintf("%s%s: [%s]", indent, quoteKey(plain[0]), strings.Join(references, ", ")), outer)
	}
	for _, key := range plain {
		w.value(quoteKey(key)+": ", block[key], indent, outer)
	}
}

func (w *writer) value(label string, n *Node, indent string, at Location) {
	if n.File != "" {
		at = n.Location
	}
	switch data := n.Data.(type) {
	case Block:
		w.line(indent+label+"{", at)
		w.entries(data, indent+w.step, at)
		w.line(indent+"}", at)
	case List:
		if len(data) == 0 {
			w.line(indent+label+"[]", at)
			return
		}
		w.line(indent+label+"[", at)
		for _, inner := range data {
			w.value("", inner, indent+w.step, at)
		}
		w.line(indent+"]", at)
	default:
		w.line(indent+label+scalar(data), at)
	}
}

func scalar(data any) string {
	switch v := data.(type) {
	case string:
		return quote(v)
	case Variable:
		return "$" + string(v)
	case float64:
		if s := strconv.FormatFloat(v, 'f', -1, 64); strings.Contains(s, ".") {
			return s
		}
		return strconv.FormatFloat(v, 'f', 1, 64)
	case time.Time:
		return v.Format("2006-01-02T15:04:05Z")
	}
	return fmt.Sprint(data)
}

// quote writes a string with the escapes that the parser knows.
func quote(s string) string {
	quoted := append(make([]byte, 0, len(s)+2), '"')
	for _, c := range []byte(s) {
		switch {
		case c == '"' || c == '\\':
			quoted = append(quoted, '\\', c)
		case c < ' ' || c == 0x7f:
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		default:
			quoted = append(quoted, c)
		}
	}
	return string(append(quoted, '"'))
}

// isBareKey reports whether the key is an ASCII identifier, which needs no quotes.
func isBareKey(key string) bool {
	for i, c := range key {
		switch {
		case c == '_', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
		case i > 0 && '0' <= c && c <= '9':
		default:
			return false
		}
	}
	return key != ""
}

// quoteKey writes a key. Keys have no escapes.
func quoteKey(key string) string {
	switch {
	case isBareKey(key):
		return key
	case !strings.Contains(key, `"`):
		return `"` + key + `"`
	case !strings.Contains(key, "'"):
		return "'" + key + "'"
	}
	return key // it can only have been written without quotes
}
