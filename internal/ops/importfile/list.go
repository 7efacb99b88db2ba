package importfile

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
)

var errBadList = errors.New(`the list is not understood: write it as a;b, {a,b} or ["a","b"]`)

// splitList reads a cell that holds a JSON array, a PostgreSQL array, or items between
// any of the separators. NULL items, which an outer join produces, are left out.
func splitList(cell, separators string) ([]string, error) {
	switch cell[0] {
	case '[':
		return splitJSONArray(cell)
	case '{':
		return splitPostgresArray(cell)
	}
	var items []string
	for item := range strings.FieldsFuncSeq(cell, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items, nil
}

func splitJSONArray(cell string) ([]string, error) {
	var ids []ID
	if json.Unmarshal([]byte(cell), &ids) != nil {
		return nil, errBadList
	}
	var items []string
	for _, id := range ids {
		if id != "" {
			items = append(items, string(id))
		}
	}
	return items, nil
}

var (
	// postgresItem matches one quoted or bare item of an array literal, and the delimiter after
	// it.
	postgresItem = regexp.MustCompile(`(?s)^\s*(?:"((?:[^"\\]|\\.)*)"|([^",{}\\]*?))\s*(?:,|\}$)`)
	escapedByte  = regexp.MustCompile(`(?s)\\(.)`)
)

func splitPostgresArray(cell string) ([]string, error) {
	if !strings.HasSuffix(cell, "}") {
		return nil, errBadList
	}
	var items []string
	for rest := cell[1:]; rest != ""; {
		m := postgresItem.FindStringSubmatch(rest)
		if m == nil {
			return nil, errBadList
		}
		switch quoted, bare := m[1], m[2]; {
		case quoted != "":
			items = append(items, escapedByte.ReplaceAllString(quoted, "$1"))
		case bare != "" && !strings.EqualFold(bare, "null"):
			items = append(items, bare)
		}
		rest = rest[len(m[0]):]
	}
	return items, nil
}
