package backup

import (
	"fmt"
	"io"
	"os"
)

// Progress is how far it is: which stream, "" for the way of the file to the server, and how
// many bytes of the file have passed.
type Progress func(stream string, bytes int64)

// Show returns what writes it on one line, over and over, when w is a terminal.
func Show(w io.Writer) Progress {
	f, ok := w.(*os.File)
	if !ok {
		return func(string, int64) {}
	}
	if info, err := f.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return func(string, int64) {}
	}
	return func(stream string, bytes int64) { fmt.Fprintf(w, "\r%-16s %6d MiB\r", stream, bytes>>20) }
}
