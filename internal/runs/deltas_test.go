package runs_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"unicode/utf16"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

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
					testkit.Must(t, s.RollOver())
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
