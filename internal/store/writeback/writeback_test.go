package writeback

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHintsFollowNewestBlock(t *testing.T) {
	var hints []string
	f := follower{dir: t.TempDir(), hint: func(path string, offset, bytes int64) {
		startWriting(path, offset, bytes)
		hints = append(hints, fmt.Sprintf("%s %d+%d", filepath.Base(path), offset/minBytes, bytes/minBytes))
	}}
	const removed = -1
	for _, step := range []struct {
		name  string
		sizes map[int]int
		want  string
	}{
		{"no stream yet", nil, ""},
		{"old data", map[int]int{9: 3 * minBytes, 10: minBytes}, ""},
		{"a little more", map[int]int{10: minBytes + 100}, ""},
		{"much more", map[int]int{10: 3*minBytes + 100}, "10.blk 1+2"},
		{"two new blocks", map[int]int{11: 2 * minBytes, 12: minBytes}, "10.blk 3+0, 11.blk 0+0, 12.blk 0+1"},
		{"truncated", map[int]int{12: 0}, ""},
		{"written again", map[int]int{12: minBytes}, "12.blk 0+1"},
		{"replaced", map[int]int{9: removed, 10: removed, 11: removed, 12: removed, 1: 0}, ""},
		{"the new stream grows", map[int]int{1: minBytes}, "1.blk 0+1"},
	} {
		for block, size := range step.sizes {
			err := os.WriteFile(f.path(block), make([]byte, max(size, 0)), 0o600)
			if size == removed {
				err = os.Remove(f.path(block))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		hints = nil
		if hinted, got := f.step(), strings.Join(hints, ", "); got != step.want || hinted != (got != "") {
			t.Errorf("%s: hints %q (%v), want %q", step.name, got, hinted, step.want)
		}
	}
}
