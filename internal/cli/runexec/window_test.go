package runexec

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// FuzzWindow checks that the part ends up as the output, or as a marker and the output's end.
func FuzzWindow(f *testing.F) {
	f.Add("é€😀\n", uint16(50), uint16(0), uint16(0))
	f.Add("é€😀", uint16(3000), uint16(700), uint16(0))
	f.Add("line\n", uint16(4000), uint16(9000), uint16(60000))
	f.Add("\xffa\xe2\x82", uint16(900), uint16(5), uint16(1))
	f.Fuzz(func(t *testing.T, unit string, count, readSize, extraLimit uint16) {
		const capacity = 8 << 10
		output, limit := strings.Repeat(unit[:min(len(unit), 16)], int(count%4096)), 1000+int(extraLimit)
		w := window{output: newBuffer(capacity), maxBytes: capacity / 2}
		var part string
		send := func(final bool) {
			for u, ok := w.next(final); ok; u, ok = w.next(final) {
				next := u.text
				if !u.replace {
					next = part + next
				}
				if len(next) <= limit {
					part = next
					w.stored(u, len(u.text))
				} else if !w.rejected(u) {
					t.Fatal("no window fits")
				}
			}
		}
		stream := w.output.newStream()
		for rest := bytes.NewBufferString(output); rest.Len() > 0; send(false) {
			stream.Write(rest.Next(int(readSize) + 1))
		}
		stream.Close()
		send(true)
		want := output
		if len(output) > min(limit, capacity) && w.start > 0 {
			want = fmt.Sprintf("[… %d bytes of earlier output omitted]\n%s", w.start, output[w.start:])
		}
		if !utf8.ValidString(part) || utf8.ValidString(output) && part != want {
			t.Errorf("got %q, want %q", part, want)
		}
	})
}

func TestEndlessOutputIsRateLimited(t *testing.T) {
	t.Parallel()
	w := window{output: newBuffer(1)}
	sent := 0
	for elapsed := time.Duration(0); elapsed < 24*time.Hour; sent += liveWindowBytes {
		elapsed += w.stored(update{start: 1}, liveWindowBytes)
	}
	if sent > 75<<20 {
		t.Errorf("sent %d MiB in a day", sent>>20)
	}
}

func TestOtherStreamDoesNotSplitCharacter(t *testing.T) {
	t.Parallel()
	b := newBuffer(16)
	stdout, stderr := b.newStream(), b.newStream()
	stdout.Write([]byte("a\xc3"))
	stderr.Write([]byte("!"))
	stdout.Write([]byte("\xa9"))
	if got, _ := b.read(0, 16); string(got) != "a!é" {
		t.Errorf("got %q", got)
	}
}
