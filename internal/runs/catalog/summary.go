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
	// Open holds open runs: the waiting ones first, then the newest.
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
}

// ControlledBy reports whether the user may cancel the run and answer its questions.
func (r OpenRun) ControlledBy(u status.UserID) bool {
	return state.Controls(r.Controllers, u)
}

// DescribeFunc returns the record and the text of an open run, and whether that text is loaded.
type DescribeFunc func(*Entry) (rec *state.Record, t *text.Text, loaded bool)

// Summarize describes the open runs and the one that ended last. It also returns those whose
// preview has to be loaded first.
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
	for i, open := len(in.order)-1, in.open; open > 0; i-- {
		e := in.order[i]
		if e.State.Ended() {
			continue
		}
		if open--; e.State == "" {
			continue
		}
		rec, t, loaded := describe(e)
		if !loaded {
			unloaded = append(unloaded, e)
		}
		s.Open = append(s.Open, OpenRun{e.ID, e.State, rec.Title, rec.Controllers})
		consider(t.Preview(rec.Title), e.Started)
		for _, q := range rec.Questions {
			if q.State == status.QuestionOpen && q.AskedAt.After(askedAt) {
				s.Question, askedAt = shorten.Beginning(q.Text), q.AskedAt
			}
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
