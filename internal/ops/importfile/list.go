package importfile

import (
	"errors"
	"regexp"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

var errBadList = errors.New(`the list is not understood: write it as a;b, {a,b} or ["a","b"]`)

// packedList holds texts that each end with itemEnd. As a []string, short ones would take eight
// times their size in the file.
type packedList []byte

// itemEnd does not occur in UTF-8.
const itemEnd = "\xff"

func (l *packedList) add(item string) { *l = append(append(*l, item...), itemEnd...) }

func (l packedList) items() []string {
	items := strings.Split(string(l), itemEnd)
	return items[:len(items)-1]
}

// splitList calls add for the items of a cell that holds a JSON array, a PostgreSQL array, or items
// between any of the separators. NULL items, which an outer join produces, are left out.
func splitList(cell, separators string, add func(string)) error {
	switch cell[0] {
	case '[':
		return splitJSONArray([]byte(cell), add)
	case '{':
		return splitPostgresArray(cell, add)
	}
	for item := range strings.FieldsFuncSeq(cell, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if item = strings.TrimSpace(item); item != "" {
			add(item)
		}
	}
	return nil
}

func splitJSONArray(cell []byte, add func(string)) error {
	if !strictjson.IsList(cell) {
		return errBadList
	}
	for _, item := range strictjson.Entries(cell) {
		var id ID
		if id.UnmarshalJSON(item) != nil {
			return errBadList
		}
		if id != "" {
			add(string(id))
		}
	}
	return nil
}

var (
	// postgresItem matches one quoted or bare item of an array literal, and the delimiter after
	// it.
	postgresItem = regexp.MustCompile(`(?s)^\s*(?:"((?:[^"\\]|\\.)*)"|([^",{}\\]*?))\s*(?:,|\}$)`)
	escapedByte  = regexp.MustCompile(`(?s)\\(.)`)
)

func splitPostgresArray(cell string, add func(string)) error {
	if !strings.HasSuffix(cell, "}") {
		return errBadList
	}
	for rest := cell[1:]; rest != ""; {
		m := postgresItem.FindStringSubmatch(rest)
		if m == nil {
			return errBadList
		}
		quoted := m[1]
		bare := m[2]
		switch {
		case quoted != "":
			add(escapedByte.ReplaceAllString(quoted, "$1"))
		case bare != "" && !strings.EqualFold(bare, "null"):
			add(bare)
		}
		rest = rest[len(m[0]):]
	}
	return nil
}
