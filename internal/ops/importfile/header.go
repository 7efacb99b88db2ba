package importfile

import (
	"bytes"
	"encoding/csv"
	"slices"
	"strings"
)

// column is the meaning of a table's column.
type column int

const (
	columnIgnored column = iota
	columnID
	columnOwner
	columnMember  // one user id, taken literally
	columnMembers // a list of user IDs
	columnCategories
	columnTitle
)

// columnNames are the accepted headings, in lower case and without spaces, _ and -.
var columnNames = map[string]column{
	"id": columnID, "conversation": columnID, "conversationid": columnID,
	"owner": columnOwner, "ownerid": columnOwner,
	"member": columnMember, "memberid": columnMember,
	"members": columnMembers, "memberids": columnMembers,
	"category": columnCategories, "categories": columnCategories,
	"title": columnTitle,
}

var withoutWordBreaks = strings.NewReplacer(" ", "", "_", "", "-", "")

// header is a table's header row.
type header struct {
	line, offset int // 1-based line number and byte offset of its start
	separator    rune
	names        []string
	columns      []column
}

// findHeader returns the first line that has the columns id and owner, with any of the usual
// separators. Earlier lines, such as a title, are not part of the table.
func findHeader(head []byte) (header, bool) {
	h := header{line: 1}
	for line := range bytes.Lines(head) {
		for _, h.separator = range ",;\t|" {
			h.names, _ = newCSVReader(line, h.separator).Read() // a line that is not CSV has no columns
			h.columns = columnsOf(h.names)
			if slices.Contains(h.columns, columnID) && slices.Contains(h.columns, columnOwner) {
				return h, true
			}
		}
		h.line, h.offset = h.line+1, h.offset+len(line)
	}
	return header{}, false
}

func columnsOf(names []string) []column {
	columns := make([]column, len(names))
	for i, name := range names {
		columns[i] = columnNames[withoutWordBreaks.Replace(strings.ToLower(strings.TrimSpace(name)))]
	}
	return columns
}

func newCSVReader(data []byte, separator rune) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(data))
	r.Comma, r.FieldsPerRecord = separator, -1
	r.TrimLeadingSpace = separator != '\t' // trimming tabs would drop empty cells
	// Neither psql's tables nor COPY's text format quote cells, so an array such as {"Ann Lee"}
	// has bare quotes.
	r.LazyQuotes = separator == '|' || separator == '\t'
	return r
}
