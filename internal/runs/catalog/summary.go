package catalog

import (
	"cmp"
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

// HasRuns reports whether the summary describes any run.
func (s *Summary) HasRuns() bool { return len(s.Open) > 0 || !s.ActiveAt.IsZero() }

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

// RecordFunc returns the record of an open run.
type RecordFunc func(*Entry) *state.Record

// PreviewFunc returns the preview of an open run, and whether it is known.
type PreviewFunc func(*Entry) (p text.Preview, known bool)

// trackJob follows each change of a job or its steps, so that a summary visits few of the jobs.
func (in *conversation) trackJob(job *Entry) {
	isOpen := job.isOpenJob()
	in.jobs.set(job, isOpen)
	in.waitingJobs.set(job, isOpen && job.isWaitingJob())
	if !isOpen && job.outputSeq != 0 {
		in.dropActive(job)
	}
}

func (e *Entry) isOpenJob() bool { return !e.Deleted && (!e.State.Ended() || e.HasOpenSteps()) }

func (e *Entry) isWaitingJob() bool { return e.State == status.RunWaiting || e.waitingStep() != nil }

// NoteOutput records that a run may have a new preview, at a sequence of STATUS. The maxSummaryRuns
// open jobs with the latest output are the candidates for a summary's preview.
func (x *Catalog) NoteOutput(e *Entry, seq uint64) {
	job := e.Job()
	wasActive := job.outputSeq != 0
	if !job.isOpenJob() {
		return
	}
	job.outputSeq = max(job.outputSeq, seq, 1)
	if wasActive {
		return
	}
	in := x.conversations[job.Conversation]
	in.active = append(in.active, job)
	if len(in.active) > maxSummaryRuns {
		in.dropActive(slices.MinFunc(in.active, func(a, b *Entry) int { return cmp.Compare(a.outputSeq, b.outputSeq) }))
	}
}

func (in *conversation) dropActive(job *Entry) {
	job.outputSeq = 0
	in.active = deleteAt(in.active, slices.Index(in.active, job))
}

// Summarize describes the open runs and the one that ended last. It also returns those whose
// preview is unknown. Its cost does not depend on the number of runs.
func (x *Catalog) Summarize(c status.ConversationID, recordOf RecordFunc, previewOf PreviewFunc) (summary Summary, unknown []*Entry) {
	in := x.conversations[c]
	if in == nil {
		return summary, nil
	}
	listed := x.newestJobs(in.waitingJobs, maxSummaryRuns, nil)
	listed = append(listed, x.newestJobs(in.jobs, maxSummaryRuns-len(listed), listed)...)
	for _, job := range listed {
		summary.Open = append(summary.Open, summarizeJob(job.representative(), recordOf))
	}
	if e := in.asking.newest(); e != nil && !x.isHidden(e) {
		summary.Question = shorten.Beginning(newestOpenQuestion(recordOf(e)).Text)
	}
	var shown text.Preview
	consider := func(e *Entry, p text.Preview, known bool, at int64) {
		if p.Text != "" && (shown.Text == "" || p.Seq > shown.Seq) {
			shown = p
		}
		if t := time.Unix(0, at); t.After(summary.ActiveAt) {
			summary.ActiveAt = t
		}
		if !known {
			unknown = append(unknown, e)
		}
	}
	for _, job := range slices.Concat(listed, x.newestJobs(in.jobs, 1, nil), in.active) { // a job may occur twice
		if e := job.representative(); e != nil && !x.isHidden(e) {
			p, known := previewOf(e)
			consider(e, p, known, e.Started)
		}
	}
	if e := in.lastEnded; e != nil && !e.Deleted && e.State.Ended() && !x.isHidden(e) {
		consider(e, *cmp.Or(e.Preview, &text.Preview{}), e.Preview != nil, e.ended)
	}
	summary.Preview = shown.Text
	summary.PreviewSeq = shown.Seq
	return summary, unknown
}

func (x *Catalog) isHidden(e *Entry) bool { return x.opts.IsHidden != nil && x.opts.IsHidden(e) }

// newestJobs returns the newest n jobs that have started.
func (x *Catalog) newestJobs(jobs byStart, n int, except []*Entry) (found []*Entry) {
	for _, job := range slices.Backward(jobs) {
		if len(found) == n {
			break
		}
		if !slices.Contains(except, job) && job.representative() != nil && !x.isHidden(job) {
			found = append(found, job)
		}
	}
	return found
}

// summarizeJob describes an open run, with the newest open question of it and its steps.
func summarizeJob(e *Entry, recordOf RecordFunc) OpenRun {
	rec := recordOf(e)
	q := newestOpenQuestion(rec)
	open := OpenRun{
		ID:          e.ID,
		State:       e.State,
		Title:       rec.Title,
		Controllers: rec.ControllersIn(e.Family()),
		Queued:      rec.Queued,
		Approvers:   q.Approvers,
	}
	if step := e.waitingStep(); step != nil && (e.State != status.RunWaiting || step.askedAt > e.askedAt) {
		rec = recordOf(step)
		open.State = status.RunWaiting
		open.WaitingStep = step.ID
		open.Approvers = newestOpenQuestion(rec).Approvers
		if open.Approvers == nil {
			open.Approvers = rec.Controllers
		}
	}
	return open
}

func newestOpenQuestion(rec *state.Record) (newest status.Question) {
	for _, q := range rec.Questions {
		if q.State == status.QuestionOpen && q.AskedAt.After(newest.AskedAt) {
			newest = q
		}
	}
	return newest
}

// representative returns the open run that stands for a job, or nil if none has started. After
// the parent's end, that is one of its steps.
func (e *Entry) representative() *Entry {
	if e.HasStarted() && !e.State.Ended() {
		return e
	}
	if step := e.waitingStep(); step != nil {
		return step
	}
	for _, step := range slices.Backward(e.Steps()) {
		if step.State == status.RunRunning {
			return step
		}
	}
	return nil
}
