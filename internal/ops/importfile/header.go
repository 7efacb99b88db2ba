package importfile

import (
	"bufio"
	"bytes"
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

const separators = ",;\t|"

// header is a table's header row.
type header struct {
	line, offset int // 1-based line number and byte offset of its start
	separator    rune
	names        []string // as trimCells returns them
	columns      []column // also the unnamed ones at the end
	idColumn     int
}

// findHeader returns the first line that has the columns id and owner, with any of the usual
// separators. Earlier lines, such as a title, are not part of the table.
func findHeader(head []byte) (header, bool) {
	h := header{line: 1}
	buffer := bufio.NewReader(nil)
	for line := range bytes.Lines(head) {
		for _, h.separator = range separators {
			if bytes.ContainsRune(line, h.separator) && h.parse(buffer, line) {
				return h, true
			}
		}
		h.line++
		h.offset += len(line)
	}
	return header{}, false
}

// parse sets the columns from a line, and reports whether id and owner are among them.
func (h *header) parse(buffer *bufio.Reader, line []byte) bool {
	names, _, _ := newRows(buffer, line, h.line, h.separator).next() // a line that is not CSV has no columns
	h.setColumns(names)
	return h.idColumn >= 0 && slices.Contains(h.columns, columnOwner)
}

func (h *header) setColumns(names []string) {
	h.columns = make([]column, len(names))
	h.names = slices.Clone(trimCells(names))
	for i, name := range h.names {
		h.columns[i] = columnNames[withoutWordBreaks.Replace(strings.ToLower(name))]
	}
	h.idColumn = slices.Index(h.columns, columnID)
}
