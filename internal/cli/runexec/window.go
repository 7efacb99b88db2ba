package runexec

import (
	"fmt"
	"strings"
	"time"
)

const (
	// bufferBytes is how far the server may fall behind before output is omitted.
	bufferBytes = 16 << 20
	// updateBytes is the most that is sent before the window is reconsidered.
	updateBytes = 128 << 10

	// Once output has been omitted, the part is replaced with this much of the end.
	liveWindowBytes  = 16 << 10 // while the command runs
	finalWindowBytes = 1 << 20  // after its exit
	minWindowBytes   = 64

	// mergeInterval is the least time between updates, unless there is a backlog.
	mergeInterval = 100 * time.Millisecond
	// cutBytesPerSecond is the initial rate once output has been omitted.
	cutBytesPerSecond = 32 << 10
)

// window decides which range of the output the run's part holds: all of it while that fits, and
// then the end. The server's limit is unknown, so the window shrinks until it is accepted.
type window struct {
	output       *buffer
	start, end   int64 // the range that the server has acknowledged
	maxBytes     int64 // of a replacement
	mustReplace  bool
	sentSinceCut int64
}

// update appends a range of the output to the part, or replaces the part with it.
type update struct {
	text       string
	replace    bool
	start, end int64 // of the part afterwards
}

func (w *window) isCut() bool { return w.start > 0 || w.mustReplace }

// next returns the next update, or false if the part is up to date. final means that the output
// is complete.
func (w *window) next(final bool) (update, bool) {
	size := w.maxBytes
	if !final {
		size = min(size, liveWindowBytes)
	}
	for {
		total := w.output.end()
		behind := total-w.end > size
		tooShort := final && total-w.start < min(size, total)/2
		mustMove := w.isCut() && (behind || tooShort)
		replace := w.mustReplace || mustMove
		from := w.end
		if replace {
			from = max(total-size, 0)
		}
		data, ok := w.output.read(from, min(total-from, updateBytes))
		if !ok {
			w.mustReplace = true
			continue
		}
		u := update{replace: replace, start: w.start, end: from + int64(len(data))}
		if replace {
			u.start = from
		}
		if replace && from > 0 {
			skip := cleanStart(data)
			data = data[skip:]
			u.start = from + int64(skip)
			u.text = fmt.Sprintf("[… %d bytes of earlier output omitted]\n", u.start)
		}
		u.text += strings.ToValidUTF8(string(data), "\uFFFD")
		return u, u.text != ""
	}
}

// stored records an acknowledged update of encodedBytes, and returns the pause before the next.
// Replaced text stays in the status stream, which all conversations share. So the rate falls with
// each MiB, and endless output adds about 14 MiB in an hour and 73 MiB in a day.
func (w *window) stored(u update, encodedBytes int) time.Duration {
	w.start = u.start
	w.end = u.end
	w.mustReplace = false
	switch {
	case w.isCut():
		w.sentSinceCut += int64(encodedBytes)
		slowdown := 1 + float64(w.sentSinceCut)/(1<<20)
		return max(mergeInterval, time.Duration(slowdown*float64(encodedBytes)/cutBytesPerSecond*float64(time.Second)))
	case w.output.end()-w.end >= updateBytes:
		return 0
	}
	return mergeInterval
}

// rejected records that an update exceeded the limit, and reports whether a smaller one is possible.
func (w *window) rejected(u update) bool {
	w.maxBytes = min(w.maxBytes, (u.end-u.start)/2)
	w.mustReplace = true
	return w.maxBytes >= minWindowBytes
}

// hurry gives up a backlog in favour of the very end of the output.
func (w *window) hurry() {
	if w.output.end()-w.end > updateBytes {
		w.maxBytes = min(w.maxBytes, updateBytes)
		w.mustReplace = true
	}
}
