package text_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// stream applies deltas to a text, and keeps its chunks as storage does.
type stream struct {
	text.Text
	t        *testing.T
	seq      uint64
	inFlight []*text.Delta
	chunks   []text.Chunk
}

// parse takes the text as it is between the quotes of a JSON string.
func (s *stream) parse(id, part, escaped string, replace bool) *text.Delta {
	data := fmt.Appendf(nil, `{"run":"r","append":%q,"text":"%s","replace":%t}`, part, escaped, replace)
	fields := status.RunFieldsOf(data)
	d, refusal := text.Parse("engine", fields, id, data, true)
	if refusal != nil {
		s.t.Fatal(refusal)
	}
	s.Canonicalize(&d, fields, 0, data)
	return &d
}

func (s *stream) send(d *text.Delta) {
	s.Reserve(d)
	s.inFlight = append(s.inFlight, d)
}

// settle stores or rejects the oldest delta in flight.
func (s *stream) settle(stored bool) *text.Delta {
	d := s.inFlight[0]
	s.inFlight, s.seq = s.inFlight[1:], s.seq+1
	if stored {
		s.Append(d, s.seq, s.seq)
	} else {
		s.Release(d, slices.Values(s.inFlight))
	}
	return d
}

func (s *stream) save() {
	for _, draft := range s.TakeDrafts() {
		var c text.Chunk
		data, err := json.Marshal(s.Seal(draft))
		testkit.Must(s.t, errors.Join(err, json.Unmarshal(data, &c)))
		s.chunks = append(s.chunks, c)
	}
}

func (s *stream) reload() {
	s.save()
	length := s.Length
	s.Text, s.inFlight = text.New(nil), nil
	for _, c := range s.chunks {
		s.Load(c)
	}
	if s.Length != length {
		s.t.Fatalf("the length went from %d to %d", length, s.Length)
	}
}

func (s *stream) read() map[string]string {
	var page text.Page
	s.save()
	for _, c := range s.chunks {
		page.Starts = s.chunks[len(s.chunks)-1].Starts
		page.Add(c, 0)
	}
	return page.Parts()
}

func apply(parts map[string]string, d *text.Delta) {
	if d.Replace {
		parts[d.Part] = ""
	}
	parts[d.Part] += d.Text
}

func TestTextHasEachStoredDeltaOnce(t *testing.T) {
	t.Parallel()
	texts, compactions := []string{"word ", `\n`, "é😀", `\"<\\`, strings.Repeat("long ", 9000)}, 0
	for seed := range testkit.Seeds(20) {
		s, random := &stream{Text: text.New(nil), t: t}, rand.New(rand.NewPCG(seed, 0))
		want, settled := map[string]string{}, []*text.Delta(nil)
		for i := range 300 {
			switch n := random.IntN(20); {
			case n < 7:
				s.send(s.parse(fmt.Sprint(i), fmt.Sprint(random.IntN(2)), texts[random.IntN(len(texts))], random.IntN(4) == 0))
			case n < 16 && len(s.inFlight) > 0:
				d := s.settle(n > 7)
				settled = append(settled, d)
				if d.Seq != 0 {
					apply(want, d)
				}
			case n == 16:
				s.reload()
			case n > 16:
				s.save()
				if s.NeedsCompaction() {
					var size int
					s.chunks, size = text.Compact(slices.Values(s.chunks), 1000)
					s.Compacted(size)
					compactions++
				}
				if !maps.Equal(s.read(), want) {
					t.Fatalf("seed %d, step %d: the text differs", seed, i)
				}
			}
			planned := maps.Clone(want)
			for _, d := range s.inFlight {
				apply(planned, d)
			}
			if got, size := s.BytesWith(&text.Delta{}), len(planned["0"])+len(planned["1"]); got != size {
				t.Fatalf("seed %d, step %d: %d bytes count, want %d", seed, i, got, size)
			}
		}
		for _, d := range settled {
			seq, refusal := s.RetryOf(d)
			_, reused := s.RetryOf(&text.Delta{ID: d.ID, Sum: d.Sum + 1})
			if seq != d.Seq || refusal != nil || (reused != nil) != (d.Seq != 0) {
				t.Fatalf("seed %d: the retry of %d got %d, %v; other content got %v", seed, d.Seq, seq, refusal, reused)
			}
		}
	}
	if compactions == 0 {
		t.Error("no text was compacted")
	}
}

func TestTextMayBeCutAtAnyCodeUnit(t *testing.T) {
	t.Parallel()
	const want = "Hello 😀😀 wörld 🎉"
	for seed := range testkit.Seeds(100) {
		s, random := &stream{Text: text.New(nil), t: t}, rand.New(rand.NewPCG(seed, 0))
		units, escaped := utf16.Encode([]rune(want)), ""
		for i, unit := range units {
			escaped += fmt.Sprintf(`\u%04x`, unit)
			if random.IntN(2) == 0 && i < len(units)-1 {
				continue
			}
			s.send(s.parse("", "a", escaped, false))
			s.settle(true)
			escaped = ""
			if random.IntN(3) == 0 {
				s.reload()
			}
		}
		if got, preview := s.read()["a"], s.Preview("title").Text; got != want || preview != want {
			t.Fatalf("seed %d: the text is %q, and its preview %q", seed, got, preview)
		}
	}
}

func TestLostDeltaIsMissingUntilItsRetry(t *testing.T) {
	t.Parallel()
	s := &stream{Text: text.New(nil), t: t}
	var missing text.Missing
	check := func(count int, gap bool) {
		t.Helper()
		if len(missing.Prune(&s.Text)) != count || missing.HasGap(&s.Text) != gap {
			t.Fatalf("%v is missing of %q", missing, s.read())
		}
	}
	missing.Add(&s.Text, text.HashID("1"))
	check(1, false)
	s.send(s.parse("2", "a", "later", false))
	s.settle(true)
	s.send(s.parse("1", "a", "retry", false))
	check(1, true)
	s.settle(true)
	check(0, false)
}
