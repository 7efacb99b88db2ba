package runexec

import (
	"io"
	"slices"
	"strings"
	"testing"
)

func TestWidthPrecedesMovesOverWrappedLines(t *testing.T) {
	t.Parallel()
	// ^ begins a code, and | widens the terminal from 4 to 8 columns.
	for printed, want := range map[string]string{
		"plain and long\r\nagain\r\r\nagain\r": "plain and long\r\nagain\r\r\nagain\r",
		"full\rfull^2K^Gfull":                  "full\rfull^2K^Gfull",
		"12345\r^K^A^Kok":                      "12345^?4y\r^K^A^Kok",
		"12345\n^2A12345\n^2A":                 "12345\n^?4y^2A12345\n^?4y^2A",
		"日本語\n^A":                              "日本語\n^?4y^A",
		"a\n^A12345":                           "a\n^A1234^?4y5",
		"^999Ca":                               "^?4y^999Ca",
		"12345^G|12345^G":                      "12345^?4y^G^?8y12345^G",
	} {
		for _, size := range []int{1, 100} {
			columns := 4
			output := newBuffer(1 << 10)
			var stream io.WriteCloser = &widthStream{to: output.newStream(), measure: func() int { return columns }}
			stream = &screenStream{WriteCloser: stream}
			for text := range strings.SplitSeq(strings.ReplaceAll(printed, "^", "\x1b["), "|") {
				for piece := range slices.Chunk([]byte(text), size) {
					_, _ = stream.Write(piece)
				}
				columns *= 2
			}
			_ = stream.Close()
			stored, _ := output.read(0, output.end())
			if got := strings.ReplaceAll(string(stored), "\x1b[", "^"); got != want {
				t.Errorf("%q in pieces of %d: got %q, want %q", printed, size, got, want)
			}
		}
	}
}
