package follow

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// begin prints the open runs that started before the upcoming statuses.
func (p *TextPrinter) begin(ctx context.Context, upcoming []entry) error {
	reply, err := p.source.runs(ctx, status.RunRequest{Op: runop.List, State: status.RunRunning + "," + status.RunWaiting, Limit: 100})
	if err != nil {
		return ignoreUnreadable(err)
	}
	var open struct{ Runs []status.Run }
	if err := json.Unmarshal(reply, &open); err != nil {
		return err
	}
	startsLater := map[string]bool{}
	for _, e := range upcoming {
		if m := parseMessage(e.Status); m.beginsText() {
			startsLater[m.run] = true
		}
	}
	for _, listed := range slices.Backward(open.Runs) {
		run := p.view(listed.ID)
		if startsLater[run.id] || run.complete {
			continue
		}
		stored, err := p.load(ctx, run.id)
		if err != nil {
			return err
		}
		text := "Run in progress"
		if listed.Queued {
			text = "Run queued"
		}
		if listed.Parent != "" {
			text += " (step of " + listed.Parent + ")"
		}
		if listed.Title != "" {
			text += ": " + listed.Title
		}
		p.screen.line(formatLine(listed.StartedAt, "workflow", run.id, text))
		p.printStored(run, stored)
	}
	return p.screen.flush()
}

// load returns the stored run, or the zero value if it cannot be read.
func (p *TextPrinter) load(ctx context.Context, id string) (run status.Run, err error) {
	next := func(cursor string) ([]byte, error) {
		return p.source.runs(ctx, status.RunRequest{Op: runop.Get, Run: id, Cursor: cursor})
	}
	first, err := next("")
	if err != nil {
		return run, ignoreUnreadable(err)
	}
	whole, err := runop.JoinPages(first, next)
	if err != nil {
		return run, ignoreUnreadable(err)
	}
	err = json.Unmarshal(whole, &run)
	return run, err
}

// learnReplace finds out whether the run allows replacing. The event that says so may come later
// or not at all. Then the run is read, once per attempt.
func (p *TextPrinter) learnReplace(ctx context.Context, run *runView, m message, stored status.Run) (err error) {
	switch {
	case m.event == "started", m.event == "restarted", m.event == "updated":
		run.canReplace = m.metadata.text("replace") == "true"
		run.checkedReplace = false
	case m.mayReplace() && !run.canReplace && !run.checkedReplace:
		if stored.ID == "" {
			stored, err = p.load(ctx, run.id)
		}
		run.canReplace = stored.Replace
		run.checkedReplace = err == nil
	}
	return err
}

// ignoreUnreadable drops the error for a run that has expired, was never started, or is outside
// the grant. Its statuses are printed as they come.
func ignoreUnreadable(err error) error {
	if errors.Is(err, status.ErrRunNotFound) || errors.Is(err, status.ErrNotGranted) {
		return nil
	}
	return err
}

// printStored prints the text and the open questions that have not been printed yet.
func (p *TextPrinter) printStored(run *runView, stored status.Run) {
	run.complete = true
	run.upTo = max(run.upTo, stored.UpToSeq)
	for _, name := range slices.Sorted(maps.Keys(stored.Parts)) {
		p.setText(run, name, stored.Parts[name])
	}
	for _, id := range slices.Sorted(maps.Keys(stored.Questions)) {
		if q := stored.Questions[id]; q.State == status.QuestionOpen && !run.questions[id] {
			run.questions[id] = true
			p.screen.line(formatLine(q.AskedAt, "workflow", run.id, describeQuestion(id, q.Text, q.Options)))
		}
	}
}
