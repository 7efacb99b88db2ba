package linepub

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func TestLineIsReadBeforeMoreInputArrives(t *testing.T) {
	t.Parallel()
	for _, input := range []string{"a\n", "a\r", "\ufeff \r\na\r\n", "\xff\xfea\x00\r\x00\n\x00", "\xfe\xff\x00a\x00\n"} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			defer w.Close()
			var got []string
			go readLines(r, redact.NewSecrets(), func(text string) { got = append(got, text) })
			io.WriteString(w, input)
			synctest.Wait()
			if !slices.Equal(got, []string{"a"}) {
				t.Errorf("%q: got %q", input, got)
			}
		})
	}
}

func TestFullQueueDropsLinesOnlyIfSenderIsStuck(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration][]int{time.Second: {0, 1, 2, 3, 4}, time.Hour: {3, 4}} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueue(2 * time.Second)
			go func() {
				defer q.close()
				for i := range 5 {
					q.add(line{number: i, size: maxQueuedBytes / 2})
				}
			}()
			var got []int
			for range want {
				time.Sleep(delay)
				got = append(got, q.take()[0].number)
			}
			if !slices.Equal(got, want) || q.take() != nil {
				t.Errorf("with %v per batch: got lines %v, want %v", delay, got, want)
			}
		})
	}
}

func FuzzLines(f *testing.F) {
	f.Add("\ufeffone\r\n\xff\x00\x00\x00\x00\néééééééééé")
	f.Add("\xff\xfea\x00\x00\xd8")
	f.Fuzz(func(t *testing.T, input string) {
		_ = readLines(strings.NewReader(input), redact.NewSecrets(), func(text string) { // UTF-16 without a mark is an error
			text = fit(text, 16)
			encoded, _ := strictjson.Encode(text)
			if len(encoded) > 16 || strings.TrimSpace(text) == "" || !utf8.ValidString(text) || strings.ContainsAny(text, "\r\n") {
				t.Errorf("got the line %q", text)
			}
		})
	})
}
