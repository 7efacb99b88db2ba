package text_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/runs/text"
)

func TestPreviewShowsOnlyTheLastDrawingOfALine(t *testing.T) {
	for output, want := range map[string]string{
		"1/3\r2/3\r3/3":                            "3/3",
		"Build\r\n1/3\r3/3\r":                      "Build 3/3",
		"\x1b[2K\x1b[1GUp 1\x1b[2K\x1b[1GUp 2\n":   "Up 2",
		strings.Repeat("\rSent 1", 500) + "\rDone": "Done",
	} {
		whole, split := text.New(nil), text.New(nil)
		whole.Load(text.Chunk{Parts: map[string]string{"output": output}})
		for _, c := range output {
			split.Load(text.Chunk{Parts: map[string]string{"output": string(c)}})
		}
		if a, b := whole.Preview("").Text, split.Preview("").Text; a != want || b != want {
			t.Errorf("%.40q gives %q, and in pieces %q, want %q", output, a, b, want)
		}
	}
}
