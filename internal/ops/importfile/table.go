package importfile

import (
	"cmp"
	"encoding/csv"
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
	ID         string   `json:"id"`
	Owner      string   `json:"owner"`
	Members    []string `json:"members,omitempty"`
	Categories []string `json:"categories,omitempty"`
	Title      string   `json:"title,omitempty"`

	line      int // line of the first row, or of err
	ownerLine int
	err       error // of the first bad row, which fails the whole conversation
}

// decoration matches the rows that psql puts around its data: a rule and a count.
var decoration = regexp.MustCompile(`^(-+(\+-+)+|\(\d+ rows?\))$`)

// readTable reads the rows below h.
func (r *reader) readTable(data []byte, h header) error {
	if err := r.checkColumns(h); err != nil {
		return err
	}
	var all []*conversation
	byID := map[string]*conversation{}
	rows := newCSVReader(data[h.offset:], h.separator)
	for {
		cells, err := rows.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		var bad *csv.ParseError
		if errors.As(err, &bad) { // after a stray quote, row boundaries are unknown
			return fmt.Errorf("%w: line %d: invalid CSV: %w", ErrFormat, h.line+bad.StartLine-1, bad.Err)
		}
		if err != nil {
			return err
		}
		line, _ := rows.FieldPos(0)
		line += h.line - 1
		if cells = trimCells(cells); !h.isData(cells) {
			continue
		}
		id := h.id(cells)
		c := byID[id]
		if c == nil || id == "" {
			c = &conversation{ID: id, line: line}
			byID[id], all = c, append(all, c)
		}
		if len(all) > r.maxRecords {
			return ErrTooMany
		}
		if c.err != nil {
			continue
		}
		if c.err = r.addRow(c, h, cells, line); c.err != nil {
			c.line = line
		}
	}
	slices.SortStableFunc(all, func(a, b *conversation) int { return a.line - b.line })
	for _, c := range all {
		record := Record{Line: c.line, Err: c.err}
		if c.err == nil {
			record.JSON, record.Err = json.Marshal(c)
		}
		if err := r.emit(record); err != nil {
			return err
		}
	}
	return nil
}

// checkColumns refuses an ambiguous header, and warns of the columns that are ignored.
func (r *reader) checkColumns(h header) error {
	for i, c := range h.columns {
		name := strings.TrimSpace(h.names[i])
		switch first := slices.Index(h.columns, c); {
		case c == columnIgnored && name != "":
			r.warnings.addf("line %d: column %.80q is ignored: the known columns are id, owner, member, members, categories and title", h.line, name)
		case (c == columnID || c == columnOwner) && first < i:
			return fmt.Errorf("%w: line %d: columns %q and %q mean the same: remove one", ErrFormat, h.line, strings.TrimSpace(h.names[first]), name)
		}
	}
	return nil
}

// trimCells removes the padding of the cells, COPY's marker for NULL, and empty cells at the end.
func trimCells(cells []string) []string {
	for i, cell := range cells {
		if cells[i] = strings.TrimSpace(cell); cells[i] == `\N` {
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
	return !slices.EqualFunc(cells, trimCells(slices.Clone(h.names)), strings.EqualFold)
}

func (h header) id(cells []string) string {
	if i := slices.Index(h.columns, columnID); i < len(cells) {
		return cells[i]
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
			c.Title = cmp.Or(c.Title, cell)
			continue
		}
		if len(cell) > r.maxBytes || len(c.Members)+len(c.Categories) > r.maxBytes/len(`"a",`) {
			return ErrTooLong
		}
		if roundedNumber.MatchString(cell) {
			return fmt.Errorf("%s is a number that a spreadsheet has rounded: format the column as text and export it again", cell)
		}
		var list []string
		var err error
		switch h.columns[i] {
		case columnOwner:
			if c.Owner != "" && c.Owner != cell {
				return fmt.Errorf("the owner is %.80q, but line %d says %.80q: a conversation has one owner", cell, c.ownerLine, c.Owner)
			}
			c.Owner, c.ownerLine = cell, line
		case columnMember:
			c.Members = append(c.Members, cell)
		case columnMembers:
			list, err = splitList(cell, ",;\r\n")
			c.Members = append(c.Members, list...)
			if len(list) == 1 && list[0] == cell && strings.Contains(cell, " ") {
				r.warnings.addf("line %d: %.80q is read as one member: separate several members with , or ;", line, cell)
			}
		case columnCategories:
			list, err = splitList(cell, ",;| \r\n")
			c.Categories = append(c.Categories, list...)
		}
		if err != nil {
			return fmt.Errorf("column %s: %w", strings.TrimSpace(h.names[i]), err)
		}
	}
	return nil
}

// roundedNumber matches how spreadsheets write a long numeric id after dropping digits.
var roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?[eE]\+\d\d$`)
