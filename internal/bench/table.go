package bench

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// table writes a Markdown table with aligned columns. Nothing is complete until Flush.
type table struct{ *tabwriter.Writer }

// newTable writes the header. Here and in row, " | " separates the cells.
func newTable(w io.Writer, header string) table {
	t := table{tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)}
	t.row("%s", header)
	fmt.Fprintln(t, strings.Repeat("|---\t", strings.Count(header, " | ")+1)+"|")
	return t
}

func (t table) row(format string, args ...any) {
	fmt.Fprintf(t, "| %s\t|\n", strings.ReplaceAll(fmt.Sprintf(format, args...), " | ", "\t| "))
}
