package livetext_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// step is a stored status of the run "r", and what a load returns if it needs one. nil means unavailable.
type step struct {
	kind, position, payload string
	isReplayed              bool
	loaded                  *status.Run
}

func delta(position, part, text string) step {
	return step{kind: "delta", position: position, payload: fmt.Sprintf(`"append":%q,"text":%q`, part, text)}
}

func event(metadata string) step {
	return step{kind: "event", payload: `"metadata":{` + metadata + `}`}
}

func (s step) replayed() step {
	s.isReplayed = true
	return s
}

// loads gives a run whose text covers the first upTo steps. Parts are in the category engine, except "hidden".
func (s step) loads(attempt status.Attempt, upTo uint64, parts map[string]string, emptied ...string) step {
	s.loaded = &status.Run{ID: "r", Attempt: attempt, UpToSeq: upTo, Parts: parts, PartCategories: map[string][]status.Category{}}
	for name := range parts {
		emptied = append(emptied, name)
	}
	for _, name := range emptied {
		s.loaded.PartCategories[name] = []status.Category{status.Category(strings.Replace(name, "a", "engine", 1))}
	}
	return s
}

// play returns the loads and the pieces: "=" replaces, "+" continues, and a number counts omitted bytes.
func play(table *livetext.Table, steps []step) string {
	var log []string
	subjectOf := func(categories []status.Category) string {
		if slices.Contains(categories, "hidden") {
			return ""
		}
		return "status.c.engine"
	}
	for i, step := range steps {
		header := natsproto.AppendField(nil, status.HeaderRun, step.kind)
		if step.position != "" {
			header = natsproto.AppendField(header, runop.HeaderTextPosition, step.position)
		}
		s := livetext.Parse("status.c.engine", uint64(i+1), header, []byte(`{"run":"r",`+step.payload+`}`))
		var pieces []livetext.Piece
		if table.Needs(&s, step.isReplayed) == livetext.LoadText {
			log = append(log, "load")
			if step.loaded == nil {
				table.TakeUnavailable("r")
			} else {
				pieces = table.TakeText(step.loaded, &s, subjectOf)
			}
		}
		if s.IsEvent() {
			pieces = append(pieces, table.TakeEvent(&s)...)
		} else if piece, isSent := table.TakeDelta(&s, step.isReplayed); isSent {
			pieces = append(pieces, piece)
		}
		for _, p := range pieces {
			sign := map[bool]string{true: "=", false: "+"}[p.Replace]
			log = append(log, fmt.Sprintf("%s%s%s%.8s", p.Part, sign, strings.TrimPrefix(fmt.Sprint(p.Omitted, "…"), "0…"), p.Text))
		}
	}
	return strings.Join(log, " ")
}

func TestTable(t *testing.T) {
	type parts = map[string]string
	started := event(`"run_event":"started","rev":1`)
	long := strings.Repeat("x", 130<<10)
	for _, c := range []struct {
		name          string
		completeAfter uint64
		steps         []step
		want          string
	}{
		{"a run from its start", 0, []step{started, delta("first", "a", "He"), delta("2", "a", "y"), delta("0", "b", "!")}, "a=He a+y b=!"},
		{"a run from its first text", 0, []step{delta("first", "a", "He"), delta("2", "a", "y")}, "a=He a+y"},
		{"a start within the history", 1, []step{started.loads(1, 1, parts{"a": "He"}), delta("2", "a", "y")}, "load a=He a+y"},
		{"the middle of a run", 0, []step{delta("2", "a", "y").loads(1, 2, parts{"a": "Hey!", "b": "?"}), delta("3", "a", "!"), delta("4", "a", "!")}, "load a=Hey! b=? a+!"},
		{"a hole", 0, []step{delta("first", "a", "H"), delta("2", "a", "y").loads(1, 2, parts{"a": "Hey"})}, "a=H load a=Hey"},
		{"an overlap", 0, []step{delta("first", "a", "He"), delta("1", "a", "i").loads(1, 2, parts{"a": "Hei"})}, "a=He load a=Hei"},
		{"a replacement", 0, []step{delta("first", "a", "He"), delta("0 1 1", "a", "Ho"), delta("2 1 1", "a", "!")}, "a=He a=Ho a+!"},
		{"a missed replacement of the same length", 0, []step{delta("first", "a", "He"), delta("2 1 1", "a", "!").loads(1, 2, parts{"a": "Ho!"})}, "a=He load a=Ho!"},
		{"half a character", 0, []step{delta("first", "a", "H"), delta("1", "a", ""), delta("1", "a", "😀")}, "a=H a+😀"},
		{"a restart", 0, []step{delta("first", "a", "He"), event(`"run_event":"restarted","attempt":2`), delta("0 2 0", "b", "!")}, "a=He a= b=!"},
		{"a restart that resumes", 0, []step{delta("first", "a", "He"), event(`"run_event":"restarted","attempt":2,"resume":true`), delta("2 2 0", "a", "y")}, "a=He a+y"},
		{"a late restart", 0, []step{delta("first", "a", "He"), delta("0 2 0", "b", "!").loads(2, 3, parts{"b": "!"}), event(`"run_event":"restarted","attempt":2`)}, "a=He load a= b=!"},
		{"a restart before the subscription", 0, []step{delta("0 2 0", "b", "!").loads(2, 1, parts{"b": "!"}, "a")}, "load a= b=!"},
		{"a late delta of an ended run", 0, []step{delta("first", "a", "He"), event(`"run_event":"ended"`), delta("2", "a", "y").loads(1, 3, parts{"a": "Hey"})}, "a=He load a=Hey"},
		{"an expired run", 0, []step{delta("2", "a", "y"), delta("3", "a", "!"), delta("9", "a", "?")}, "load a=2…y a+! a=9…?"},
		{"a part that is not loaded", 0, []step{delta("2", "hidden", "y").loads(1, 2, parts{"hidden": "Hey!"}), delta("3", "hidden", "!")}, "load hidden=2…y hidden+!"},
		{"deltas without a position", 0, []step{started, delta("", "a", "He").loads(1, 3, parts{"a": "Hey"}), delta("", "a", "y")}, "load a=Hey"},
		{"deltas without a position or a run", 0, []step{delta("", "a", "e"), delta("", "a", "y")}, "load a=1…e a+y"},
		{"a long live text", 0, []step{delta("first", "a", long), delta(fmt.Sprint(len(long)), "a", "y")}, "a=xxxxxxxx a+y"},
		{"a long replay", 0, []step{delta("first", "a", long).replayed(), delta(fmt.Sprint(len(long)), "a", "y").replayed().loads(1, 2, parts{"a": "end"})}, "a=xxxxxxxx load a=end"},
		{"a deleted run", 0, []step{event(`"run_event":"deleted"`)}, ""},
	} {
		if got := play(&livetext.Table{CompleteAfter: c.completeAfter}, c.steps); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSplitKeepsCharactersAndReplacesOnce(t *testing.T) {
	var got []string
	for piece := range (livetext.Piece{Run: "r", Part: "a", Text: "a😀\"é", Replace: true, Omitted: 7}).Split(4) {
		got = append(got, string(piece.Payload()))
	}
	want := []string{
		`{"run":"r","append":"a","text":"a","replace":true,"omitted":7}`,
		`{"run":"r","append":"a","text":"😀"}`,
		`{"run":"r","append":"a","text":"\"é"}`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestParseOption(t *testing.T) {
	for _, c := range []struct {
		text, runs string
		want       livetext.Option
		isRefused  bool
	}{
		{"", "", livetext.Off, false},
		{"", "own", livetext.Off, false},
		{"", "live", livetext.Off, true},
		{" Live", "", livetext.Text, false},
		{"live", "LIVE", livetext.TextAndRuns, false},
		{"live", "own", livetext.Off, true},
		{"true", "", livetext.Off, true},
	} {
		if got, err := livetext.ParseOption(c.text, c.runs); got != c.want || (err != nil) != c.isRefused {
			t.Errorf("text=%q runs=%q: got %d, %v", c.text, c.runs, got, err)
		}
	}
}
