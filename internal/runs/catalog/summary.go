package catalog

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// maxSummaryRuns limits the open runs in a Summary.
const maxSummaryRuns = 20

// Summary describes the runs of one conversation, for the latest feed.
type Summary struct {
	// Open holds open runs: the waiting ones first, then the newest. A job with steps appears once.
	Open []OpenRun `json:"open,omitempty"`
	// Question is the beginning of the newest open question.
	Question string `json:"question,omitempty"`
	// Preview is a readable line of the run that has most recently produced one. PreviewSeq is its
	// sequence in STATUS, or 0 if that is unknown.
	Preview    string `json:"preview,omitempty"`
	PreviewSeq uint64 `json:"preview_seq,omitempty"`
	// ActiveAt is when a run last started or ended.
	ActiveAt time.Time `json:"active_at,omitzero"`
}

// Waiting reports whether a run waits for an answer.
func (s *Summary) Waiting() bool { return len(s.Open) > 0 && s.Open[0].State == status.RunWaiting }

// OpenRun is a run in a Summary.
type OpenRun struct {
	ID          string          `json:"id"`
	State       status.RunState `json:"state"`
	Title       string          `json:"title"`
	Controllers []status.UserID `json:"controllers,omitzero"`
	Queued      bool            `json:"queued,omitempty"`
	// WaitingStep is the step that has the job's newest open question. State is then waiting.
	WaitingStep string `json:"waiting_step,omitempty"`
	// Approvers may answer the newest open question, if that is not left to Controllers.
	Approvers []status.UserID `json:"approvers,omitzero"`
}

// ControlledBy reports whether the user may cancel the run, and answer questions without approvers.
func (r OpenRun) ControlledBy(u status.UserID) bool {
	return state.Controls(r.Controllers, u)
}

// DescribeFunc returns the record and the text of an open run, and whether that text is loaded.
type DescribeFunc func(*Entry) (rec *state.Record, t *text.Text, loaded bool)

// Summarize describes the open runs and the one that ended last. It also returns those whose
// preview is unknown.
func (x *Catalog) Summarize(c status.ConversationID, describe DescribeFunc) (s Summary, unloaded []*Entry) {
	in := x.conversations[c]
	if in == nil {
		return s, nil
	}
	var shown text.Preview
	consider := func(p text.Preview, at int64) {
		if p.Text != "" && (shown.Text == "" || p.Seq > shown.Seq) {
			shown = p
		}
		if t := time.Unix(0, at); t.After(s.ActiveAt) {
			s.ActiveAt = t
		}
	}
	var askedAt time.Time
	for _, job := range slices.SortedFunc(maps.Keys(in.jobs), newestFirst) {
		e := job.representative()
		if e == nil {
			continue
		}
		rec, t, loaded := describe(e)
		preview := t.Preview(rec.Title)
		if !loaded && e.Preview != nil {
			preview = *e.Preview
		} else if !loaded {
			unloaded = append(unloaded, e)
		}
		consider(preview, e.Started)
		open, q := summarizeJob(e, describe)
		if s.Open = append(s.Open, open); q.AskedAt.After(askedAt) {
			s.Question, askedAt = shorten.Beginning(q.Text), q.AskedAt
		}
	}
	if e := in.lastEnded; e != nil && !e.Deleted && e.State.Ended() {
		if consider(*cmp.Or(e.Preview, &text.Preview{}), e.ended); e.Preview == nil {
			unloaded = append(unloaded, e)
		}
	}
	slices.SortStableFunc(s.Open, func(a, b OpenRun) int { return cmp.Compare(b.State, a.State) }) // "waiting" sorts after "running"
	s.Open, s.Preview, s.PreviewSeq = s.Open[:min(len(s.Open), maxSummaryRuns)], shown.Text, shown.Seq
	return s, unloaded
}

// summarizeJob describes an open run, and returns the newest open question of it and its steps.
func summarizeJob(e *Entry, describe DescribeFunc) (open OpenRun, newest status.Question) {
	rec, _, _ := describe(e)
	open = OpenRun{ID: e.ID, State: e.State, Title: rec.Title, Controllers: rec.ControllersIn(e.Family()), Queued: rec.Queued}
	consider := func(rec *state.Record, step string, controllers []status.UserID) {
		for _, q := range rec.Questions {
			if q.State != status.QuestionOpen || !q.AskedAt.After(newest.AskedAt) {
				continue
			}
			if newest, open.State, open.WaitingStep, open.Approvers = q, status.RunWaiting, step, q.Approvers; q.Approvers == nil {
				open.Approvers = controllers
			}
		}
	}
	if consider(rec, "", nil); e.steps != nil {
		for step := range e.steps.waiting {
			rec, _, _ := describe(step)
			consider(rec, step.ID, rec.Controllers)
		}
	}
	return open, newest
}

// representative returns the open run that stands for a job, or nil if none has started. After
// the parent's end, that is one of its steps.
func (e *Entry) representative() (found *Entry) {
	if e.State != "" && !e.State.Ended() {
		return e
	}
	for _, step := range e.Steps() {
		switch step.State {
		case status.RunWaiting:
			return step
		case status.RunRunning:
			found = step
		}
	}
	return found
}
