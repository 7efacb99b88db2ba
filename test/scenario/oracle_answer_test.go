//go:build scenario

package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/status"
)

// answer is a completed run, whose page was reloaded.
type answer struct {
	name, conversation string
	text               string
	completed          moment
	pages              []*answerPage // the last one stayed open
}

// answerPage is what one page load has shown of an answer.
type answerPage struct {
	texts []string
	state string // "" until it shows that the run has ended
}

// checkAnswer requires that no page ever shows a text with a hole, and that the last one ends with all of it.
func (r *record) checkAnswer(a *answer) (problem string) {
	var shown string
	for i, p := range a.pages {
		shown = ""
		for _, shown = range p.texts {
			if !strings.HasPrefix(a.text, shown) {
				return fmt.Sprintf("is %q, but page %d has shown %q", a.text, i+1, shown)
			}
		}
	}
	last := a.pages[len(a.pages)-1]
	switch {
	case last.state != string(status.RunCompleted):
		return fmt.Sprintf("has completed, but its page shows the state %q", last.state)
	case shown != a.text:
		return fmt.Sprintf("is %q, but its page ends with %q", a.text, shown)
	}
	return ""
}

func TestOracleFindsCutAnswers(t *testing.T) {
	for _, c := range []struct {
		name string
		page answerPage
		want string // part of the problem; "" for none
	}{
		{"the whole text", answerPage{texts: []string{"a b ", "a b c "}, state: "completed"}, ""},
		{"the start is cut for a while", answerPage{texts: []string{"b ", "a b c "}, state: "completed"}, `has shown "b "`},
		{"a word twice", answerPage{texts: []string{"a b b c "}, state: "completed"}, "has shown"},
		{"the end is cut", answerPage{texts: []string{"a b "}, state: "completed"}, "ends with"},
		{"no end", answerPage{texts: []string{"a b c "}}, "shows the state"},
	} {
		var r record
		got := r.checkAnswer(&answer{text: "a b c ", completed: time.Second, pages: []*answerPage{{texts: []string{"a "}}, &c.page}})
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
