package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// inbox is a calendar with the records and previews that a summary reads.
type inbox struct {
	*calendar
	records  map[string]*state.Record
	previews map[string]text.Preview
	seq      uint64
	reads    int
}

func newInbox(t *testing.T) *inbox {
	return &inbox{calendar: newCalendar(t, false), records: map[string]*state.Record{}, previews: map[string]text.Preview{}}
}

func (in *inbox) add(id, parent string) {
	in.records[id] = in.start(status.Run{ID: id, Parent: parent, Queued: true})
}

// ask replaces the run's question. An empty text answers it.
func (in *inbox) ask(id, question string) {
	rec := in.records[id]
	in.now, rec.State, rec.Questions = in.now.Add(time.Second), status.RunRunning, nil
	if question != "" {
		rec.State, rec.Questions = status.RunWaiting, map[string]status.Question{"q": {State: status.QuestionOpen, Text: question, AskedAt: in.now}}
	}
	in.Update(in.Lookup("c", id), rec)
}

func (in *inbox) write(id, line string) {
	in.seq++
	in.previews[id] = text.Preview{Text: line, Seq: in.seq}
	in.NoteOutput(in.Lookup("c", id), in.seq)
}

func (in *inbox) summarize() catalog.Summary {
	s, _ := in.Summarize("c",
		func(e *catalog.Entry) *state.Record { in.reads++; return in.records[e.ID] },
		func(e *catalog.Entry) (text.Preview, bool) { in.reads++; return in.previews[e.ID], true })
	return s
}

func TestSummaryOfLongQueueReadsFewRuns(t *testing.T) {
	in := newInbox(t)
	for i := range 5000 {
		in.add(fmt.Sprint(i), "")
	}
	for i := 2999; i >= 1000; i-- {
		in.ask(fmt.Sprint(i), fmt.Sprint("Import ", i, "?"))
	}
	for i := 999; i >= 0; i-- {
		in.write(fmt.Sprint(i), fmt.Sprint("row ", i))
	}
	s := in.summarize()
	newest := in.records["4999"].StartedAt
	if len(s.Open) != 20 || s.Open[0].ID != "2999" || s.Question != "Import 1000?" || s.Preview != "row 0" || !s.ActiveAt.Equal(newest) || in.reads > 100 {
		t.Errorf("after %d reads: %+v", in.reads, s)
	}
}

func TestSummaryAgreesWithAllRecords(t *testing.T) {
	t.Parallel()
	for seed := range testkit.Seeds(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			in, random := newInbox(t), rand.New(rand.NewPCG(seed, 0))
			var open []string // by start time
			for i := range 300 {
				id, other := fmt.Sprint("r", i), ""
				if len(open) > 0 {
					other = open[random.IntN(len(open))]
				}
				switch n := random.IntN(10); {
				case other == "" || n < 3:
					in.add(id, "")
					open = append(open, id)
				case n < 5 && in.records[other].Parent == "":
					in.add(id, other)
					open = append(open, id)
				case n < 7:
					in.ask(other, id)
				case n < 9:
					in.ask(other, "")
				case !in.Lookup("c", other).HasOpenSteps():
					in.records[other].Questions = nil
					in.end(in.records[other])
					open = slices.DeleteFunc(open, func(id string) bool { return id == other })
				}
				in.checkSummary(open)
			}
		})
	}
}

func (in *inbox) checkSummary(open []string) {
	var question status.Question
	var waiting, others []catalog.OpenRun
	for _, job := range slices.Backward(open) {
		if in.records[job].Parent != "" {
			continue
		}
		want, askedAt := catalog.OpenRun{ID: job, State: status.RunRunning}, time.Time{}
		for _, id := range open {
			rec := in.records[id]
			q := rec.Questions["q"]
			if q.AskedAt.After(question.AskedAt) {
				question = q
			}
			if (id == job || rec.Parent == job) && q.AskedAt.After(askedAt) {
				want.State, want.WaitingStep, askedAt = status.RunWaiting, id, q.AskedAt
			}
		}
		if want.WaitingStep == job {
			want.WaitingStep = ""
		}
		if want.State == status.RunWaiting {
			waiting = append(waiting, want)
		} else {
			others = append(others, want)
		}
	}
	s, want := in.summarize(), append(waiting, others...)
	same := func(a, b catalog.OpenRun) bool {
		return a.ID == b.ID && a.State == b.State && a.WaitingStep == b.WaitingStep
	}
	if want = want[:min(len(want), 20)]; !slices.EqualFunc(s.Open, want, same) || s.Question != question.Text {
		in.t.Fatalf("got %+v\nwant %+v and %q", s, want, question.Text)
	}
}
