package importfile

import (
	"bufio"
	"bytes"
	"testing"
)

func FuzzCountCellsMatchesEncodingCSV(f *testing.F) {
	for _, seed := range []string{"a,b\nc", "\"a,\n\"\"\",b\r\n,", " \u00a0\"a;b\";c", "\"a\"b|c\"|d", "a\"\t \"b\t\"\t", "\"a\"\r\n|b", "\"a\"\r|\"|", "\"a", ", \n,", "a,\"b\"c,d"} {
		f.Add([]byte(seed))
	}
	buffer := bufio.NewReader(nil)
	f.Fuzz(func(t *testing.T, data []byte) {
		data = bytes.TrimLeft(data, "\r\n")
		for _, separator := range separators {
			r := newRows(buffer, data, 1, separator)
			cells, err := r.csv.Read()
			if got, want := r.countCells(data), min(len(cells), maxCells+1); got < want || err == nil && got != want {
				t.Fatalf("with %q: counted %d cells, but read %q, %v", separator, got, cells, err)
			}
		}
	})
}
