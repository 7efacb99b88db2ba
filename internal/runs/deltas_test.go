package runs_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (s *server) replace(want *status.Error, part, id, text string) {
	s.t.Helper()
	s.check("replacement "+id, s.publish("engine", `{"replace":true,`+delta("r", part, id, text)[1:]), want)
}

//test:norace
func TestReplacedTextDoesNotAddUp(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{TextBytes: 300 << 10})
	s.do("", nil, `{"op":"start","run":"r","replace":true}`)
	long := strings.Repeat("é\n", 15_000)
	for i := range 4 {
		s.append(nil, "r", "long", fmt.Sprint("long", i), long)
		testkit.Must(t, s.Checkpoint()) // a chunk each: a page ends with a whole chunk, so larger ones could fit in one
	}
	first := s.do("", nil, `{"op":"get","run":"r"}`)
	snapshot := func(i int) string { return strings.Repeat(fmt.Sprintf("%05d", i), 8000) }
	for i := range 60 {
		s.replace(nil, "table", fmt.Sprint(i), snapshot(i))
		s.append(nil, "r", "table", fmt.Sprint("row", i), "+")
		testkit.Must(t, s.Checkpoint())
		if i%7 == 0 {
			s.wantText("r", "table", snapshot(i)+"+")
			s.restart()
		}
	}
	s.do("", status.ErrUnavailable, `{"op":"get","run":"r","cursor":%q}`, first.More)
	s.replace(nil, "table", "3", snapshot(3)) // a late retry
	s.append(status.ErrRunIDReused, "r", "table", "3", snapshot(3))
	s.append(nil, "r", "more", "fits", long)
	s.append(status.ErrRunLimit, "r", "more", "does not fit", long)
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
	stored := s.Stats().Bytes
	s.Elapse(time.Hour)
	s.wantText("r", "table", snapshot(59)+"+")
	s.wantText("r", "long", strings.Repeat(long, 4))
	s.restart()
	if stored > 800<<10 || s.Stats().Bytes != stored {
		t.Errorf("the run takes %d bytes, and %d after a restart", stored, s.Stats().Bytes)
	}
}

//test:norace
func TestReplacementsInFlightDoNotAddUp(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{TextBytes: 10 << 10})
	s.do("", nil, `{"op":"start","run":"r","replace":true}`)
	for i := range 1500 {
		s.check("a snapshot", s.submit("engine", `{"replace":true,`+delta("r", "a", fmt.Sprint(i), strings.Repeat("word", i+1))[1:], ""), nil)
	}
	s.wantText("r", "a", strings.Repeat("word", 1500))
}

func TestReplaceNeedsOptIn(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	for i, own := range []string{`"all"`, `true`, `{"a":1}`} {
		s.check(own, s.publish("engine", `{"replace":`+own+","+delta("r", "a", fmt.Sprint(i), "x")[1:]), nil)
	}
	s.restart()
	s.wantText("r", "a", "xxx")
}

func TestRepeatedStatusMayHaveOtherMetadata(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r"}`)
	for elapsed := range 2 {
		s.check("a retry", s.publish("info", fmt.Sprintf(`{"run":"r","id":"1","text":"Built","metadata":{"ms":%d}}`, elapsed)), nil)
	}
	s.check("other text", s.publish("info", `{"run":"r","id":"1","text":"Deployed"}`), status.ErrRunIDReused)
	if got := s.stored("r"); len(got) != 2 {
		t.Errorf("want the start and one status, got %+v", got)
	}
}

func TestTextCutAtAnyUTF16Unit(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	const whole = `a😀😁\ud83dé👍🏽` + "\ufffd"
	units := utf16.Encode([]rune(whole))
	for seed := range testkit.Seeds(12) {
		random := rand.New(rand.NewPCG(seed, 0))
		s.do("", nil, `{"op":"start","run":%d}`, seed)
		for i, rest := 0, units; len(rest) > 0; i++ {
			n, escaped := min(random.IntN(3), len(rest)), ""
			for _, unit := range rest[:n] {
				escaped += fmt.Sprintf(`\u%04x`, unit)
			}
			rest = rest[n:]
			for range 1 + random.IntN(2) { // with a retry
				s.check(escaped, s.publish("engine", fmt.Sprintf(`{"run":%d,"append":0,"id":%d,"text":"%s"}`, seed, i, escaped)), nil)
				switch random.IntN(8) {
				case 0:
					s.restart()
				case 1:
					testkit.Must(t, s.Checkpoint())
				}
			}
		}
		s.wantText(fmt.Sprint(seed), "0", whole)
		delivered := ""
		for _, m := range s.stored(fmt.Sprint(seed)) {
			if m.Append == "0" {
				delivered += m.Text
			}
		}
		if delivered != whole {
			t.Errorf("seed %d: subscribers get %q", seed, delivered)
		}
	}
}

func TestSummaryOutlastsStatusesAndRestart(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	s.do("", nil, `{"op":"start","run":"r","title":"Report"}`)
	s.append(nil, "r", "a", "1", "It is")
	s.append(nil, "r", "a", "2", " Paris.")
	s.append(nil, "r", "data", "3", `[{"a":1}]`)
	want := func(open int) {
		t.Helper()
		s.Crash()
		s.dropHistory()
		s.restart()
		got, err := s.Summaries(t.Context(), []status.ConversationID{"none", s.c}, true)
		if err != nil || got[0].Preview != "" || got[1].Preview != "It is Paris." || len(got[1].Open) != open {
			t.Fatalf("%+v, %v", got, err)
		}
	}
	want(1)
	s.do("", nil, `{"op":"end","run":"r","state":"completed"}`)
	want(0)
}
