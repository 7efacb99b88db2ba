package importfile

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// conversation merges all rows with the same ID.
type conversation struct {
	id, owner, title    string
	members, categories packedList

	line      int // line of the first row, or of err
	ownerLine int
	err       error // of the first bad row, which fails the whole conversation
}

// size returns less than the length of its JSON.
func (c *conversation) size() int { return len(c.title) + len(c.members) + len(c.categories) }

func (c *conversation) record() Record {
	if c.err != nil {
		return Record{Line: c.line, Err: c.err}
	}
	data, err := json.Marshal(struct {
		ID         string   `json:"id"`
		Owner      string   `json:"owner"`
		Members    []string `json:"members,omitempty"`
		Categories []string `json:"categories,omitempty"`
		Title      string   `json:"title,omitempty"`
	}{c.id, c.owner, c.members.items(), c.categories.items(), c.title})
	return Record{Line: c.line, JSON: data, Err: err}
}

// decoration matches the rows that psql puts around its data: a rule and a count.
var decoration = regexp.MustCompile(`^(-+(\+-+)+|\(\d+ rows?\))$`)

// readTable reads the rows below h.
func (r *reader) readTable(data []byte, h header) error {
	all, err := r.collect(data[h.offset:], h)
	if err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b *conversation) int { return a.line - b.line })
	for _, c := range all {
		if err := r.emit(c.record()); err != nil {
			return err
		}
	}
	return nil
}

// collect merges the rows of a table that starts with its header.
func (r *reader) collect(table []byte, h header) (all []*conversation, err error) {
	rows := newRows(bufio.NewReader(nil), table, h.line, h.separator)
	names, _, err := rows.next()
	if err != nil {
		return nil, err
	}
	h.setColumns(names) // findHeader may have seen only the start of the row
	if h.idColumn < 0 {
		return nil, unknownFormat(nil)
	}
	if err := r.checkColumns(h); err != nil {
		return nil, err
	}
	byID := map[string]*conversation{}
	for {
		cells, line, err := rows.next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		if cells = trimCells(cells); !h.isData(cells) {
			continue
		}
		id := h.id(cells)
		c := byID[id]
		if c == nil || id == "" {
			c = &conversation{id: id, line: line}
			byID[id] = c
			all = append(all, c)
		}
		if len(all) > r.maxRecords {
			return nil, ErrTooMany
		}
		if c.err != nil {
			continue
		}
		if err := r.addRow(c, h, cells, line); err != nil {
			*c = conversation{line: line, err: err}
		}
	}
}

// checkColumns refuses an ambiguous header, and warns of the columns that are ignored.
func (r *reader) checkColumns(h header) error {
	for i, name := range h.names {
		switch c := h.columns[i]; c {
		case columnIgnored:
			if name != "" {
				r.warnings.addf("line %d: column %.80q is ignored: the known columns are id, owner, member, members, categories and title", h.line, name)
			}
		case columnID, columnOwner:
			if first := slices.Index(h.columns, c); first < i {
				return fmt.Errorf("%w: line %d: columns %.80q and %.80q mean the same: remove one", ErrFormat, h.line, h.names[first], name)
			}
		}
	}
	return nil
}

// trimCells removes the padding of the cells, COPY's marker for NULL, and empty cells at the end.
func trimCells(cells []string) []string {
	for i, cell := range cells {
		cells[i] = strings.TrimSpace(cell)
		if cells[i] == `\N` {
			cells[i] = ""
		}
	}
	for len(cells) > 0 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// isData returns false for an empty row, a comment, psql's decoration, and a repeated header in
// concatenated files.
func (h header) isData(cells []string) bool {
	switch {
	case len(cells) == 0:
		return false
	case strings.HasPrefix(cells[0], "#") && (len(cells) == 1 || h.columns[0] == columnID):
		return false
	case len(cells) == 1:
		return !decoration.MatchString(cells[0])
	}
	return !slices.EqualFunc(cells, h.names, strings.EqualFold)
}

func (h header) id(cells []string) string {
	if h.idColumn < len(cells) {
		return cells[h.idColumn]
	}
	return ""
}

// addRow adds the row at line to c.
func (r *reader) addRow(c *conversation, h header, cells []string, line int) error {
	if len(cells) > len(h.columns) {
		return fmt.Errorf("the row has %d cells but the header has %d: put quotes around a cell that contains %q", len(cells), len(h.columns), h.separator)
	}
	for i, cell := range cells {
		if cell == "" || h.columns[i] == columnIgnored {
			continue
		}
		if h.columns[i] == columnTitle {
			c.title = cmp.Or(c.title, cell)
			continue
		}
		if len(cell) > r.maxBytes || c.size() > r.maxBytes {
			return ErrTooLong
		}
		if roundedNumber.MatchString(cell) {
			return fmt.Errorf("%.80s is a number that a spreadsheet has rounded: format the column as text and export it again", cell)
		}
		var err error
		switch h.columns[i] {
		case columnOwner:
			if c.owner != "" && c.owner != cell {
				return fmt.Errorf("the owner is %.80q, but line %d says %.80q: a conversation has one owner", cell, c.ownerLine, c.owner)
			}
			c.owner = cell
			c.ownerLine = line
		case columnMember:
			c.members.add(cell)
		case columnMembers:
			err = splitList(cell, ",;\r\n", func(member string) {
				c.members.add(member)
				if member == cell && strings.Contains(cell, " ") {
					r.warnings.addf("line %d: %.80q is read as one member: separate several members with , or ;", line, cell)
				}
			})
		case columnCategories:
			err = splitList(cell, ",;| \r\n", c.categories.add)
		}
		if err != nil {
			return fmt.Errorf("column %.80s: %w", h.names[i], err)
		}
	}
	if c.size() > r.maxBytes {
		return ErrTooLong
	}
	return nil
}

// roundedNumber matches how spreadsheets write a long numeric id after dropping digits.
var roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?[eE]\+\d\d$`)
