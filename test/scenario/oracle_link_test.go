//go:build scenario

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// sharedRun is a job with one step, and what the holder of a link to it has received of the conversation.
type sharedRun struct {
	name     string
	opened   moment
	step     *answer
	received []pageReport
}

// checkSharedRun requires that the holder has received only the step's words, and events of runs. An event's
// text does not tell its run.
func checkSharedRun(s *sharedRun) (problem string) {
	own := strings.Fields(s.step.text)
	for _, r := range s.received {
		if r.Category == "workflow" && strings.HasPrefix(r.Text, "Run ") {
			continue
		}
		for word := range strings.FieldsSeq(r.Text) {
			if !slices.Contains(own, word) {
				return fmt.Sprintf("has shown %q in %s, which is not of its run", r.Text, r.Category)
			}
		}
	}
	return ""
}

func TestOracleFindsLinksThatShowTooMuch(t *testing.T) {
	for report, isAllowed := range map[pageReport]bool{
		{Category: "engine", Text: "a b "}:          true,
		{Category: "workflow", Text: "Run started"}: true,
		{Category: "engine", Text: "c "}:            false,
		{Category: "workflow", Text: "Go on?"}:      false,
	} {
		problem := checkSharedRun(&sharedRun{step: &answer{text: "a b "}, received: []pageReport{report}})
		if (problem == "") != isAllowed {
			t.Errorf("%+v: got %q", report, problem)
		}
	}
}
