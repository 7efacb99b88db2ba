package follow

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestConcurrentTextIsJoinedByLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := screen{out: bufio.NewWriter(&out)}
		s.stream("a: ", "one ")
		s.lineWhenFree("status")
		s.stream("b: ", "uno ")
		s.stream("a: ", "two")
		s.stream("b: ", "dos")
		s.stream("a: ", "\nthree")
		time.Sleep(maxWait) // b never finishes its line
		synctest.Wait()
		if want := "a: one two\nstatus\nb: uno dos\na: three"; out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
	})
}

func TestRepeatedEventsAreDroppedAndRecoveredOnesKept(t *testing.T) {
	t.Parallel()
	var events, got string
	for _, e := range []string{"5 tool", "7 info", "6 tool", "7 info", "8 info"} {
		seq, category, _ := strings.Cut(e, " ")
		events += fmt.Sprintf("id: %s-e\nevent: status\ndata: {\"category\":%q,\"text\":%[1]q}\n\n", seq, category)
	}
	f := &follower{seen: map[string]uint64{}, epoch: "e", Tail: Tail{Printer: JSONPrinter(func(s json.RawMessage) error {
		got += parseFields(s).text("text")
		return nil
	})}}
	source := NewHTTPSource(nil, "c1").(*httpSource)
	err := source.readEvents(t.Context(), strings.NewReader(events+"id: 9-e\nevent: status\ndata: {\"cat"), f)
	if got != "5768" || source.lastEventID != "8-e" || !errors.Is(err, errClosed) {
		t.Errorf("printed %s, resumes after %s, error %v", got, source.lastEventID, err)
	}
}

type withoutRuns struct{ Source }

func (withoutRuns) runs(context.Context, status.RunRequest) ([]byte, error) {
	return nil, status.ErrRunNotFound
}

// FuzzResponses checks that no response gets a control character printed.
func FuzzResponses(f *testing.F) {
	for _, s := range []string{
		`{"category":"\u001b","text":"a\r\u009b","run":7,"metadata":{"step":"\b","total_steps":[]}}`,
		`{"run":"\u202e","append":"\u0007","text":"\u001b]0;","replace":true}`,
		`{"category":"workflow","run":"r","metadata":{"run_event":"asked","question":"\u2066","options":["\u001bc"]}}`,
	} {
		f.Add("id: 1-e\nevent: status\ndata: " + s + "\n\n")
		f.Add(`{"seq":1,"status":` + s + "}\n" + `{"end":{}}`)
	}
	f.Fuzz(func(t *testing.T, body string) {
		var out strings.Builder
		printer := NewTextPrinter(&out, withoutRuns{})
		reader := &follower{seen: map[string]uint64{}, Tail: Tail{Printer: printer, Warn: func(error) {}}}
		_ = NewHTTPSource(nil, "c1").(*httpSource).readEvents(t.Context(), strings.NewReader(body), reader)
		history, _ := readHistory(strings.NewReader(body))
		for _, e := range history.entries {
			testkit.Must(t, printer.print(t.Context(), e))
		}
		testkit.Must(t, printer.Flush())
		for _, r := range out.String() {
			if r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
				t.Fatalf("printed %q", &out)
			}
		}
	})
}
