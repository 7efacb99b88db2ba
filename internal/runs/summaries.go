package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxSummaryRuns limits the open runs in a Summary.
	maxSummaryRuns = 20
	// summariesPerRequest, summaryBytes and summaryTime end one request to the owner.
	summariesPerRequest = 1000
	summaryBytes        = 64 << 10
	summaryTime         = 200 * time.Millisecond
)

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
	return r.Controllers == nil || slices.Contains(r.Controllers, u)
}

// Summaries returns a summary for each conversation, in the same order. Without previews, nothing
// is read from storage.
func (s *Service) Summaries(ctx context.Context, conversations []status.ConversationID, previews bool) ([]Summary, error) {
	all := make([]Summary, 0, len(conversations))
	for len(all) < len(conversations) {
		rest := conversations[len(all):]
		data, statusErr := s.do(ctx, call{
			Sender: Sender{Role: roleFeed}, Request: status.RunRequest{Op: runop.List, Parts: &previews},
			Conversations: rest[:min(len(rest), summariesPerRequest)],
		})
		if statusErr != nil {
			return nil, statusErr
		}
		var some []Summary
		if err := json.Unmarshal(data, &some); err != nil || len(some) == 0 || len(some) > len(rest) {
			return nil, errUnavailable
		}
		all = append(all, some...)
	}
	return all, nil
}

// summaries returns the summaries of the first conversations, at least one.
func (o *owner) summaries(ctx context.Context, c call) (all []Summary, err error) {
	size, startedAt := 0, time.Now()
	for _, id := range c.Conversations {
		s, unloaded := o.summarize(id)
		if unloaded != nil && *c.Request.Parts {
			if err := inParallel(unloaded, func(e *entry) error { return o.loadPreview(ctx, e) }); err != nil {
				return nil, err
			}
			s, _ = o.summarize(id)
		}
		all, size = append(all, s), size+len(s.Question)+len(s.Preview)
		for _, r := range s.Open {
			size += len(r.ID) + len(r.Title)
			for _, u := range r.Controllers {
				size += len(u) + len(`"",`)
			}
		}
		if size > summaryBytes || time.Since(startedAt) > summaryTime {
			break
		}
	}
	return all, nil
}

// summarize describes the open runs and the one that ended last. It also returns those whose
// preview has to be loaded first.
func (o *owner) summarize(c status.ConversationID) (s Summary, unloaded []*entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	in := o.conversations[c]
	if in == nil {
		return s, nil
	}
	var shown preview
	consider := func(p preview, at int64) {
		if p.text != "" && (shown.text == "" || p.seq > shown.seq) {
			shown = p
		}
		if t := time.Unix(0, at); t.After(s.ActiveAt) {
			s.ActiveAt = t
		}
	}
	var askedAt time.Time
	for i, open := len(in.order)-1, in.open; open > 0; i-- {
		e := in.order[i]
		if e.state.Ended() {
			continue
		}
		if open--; e.state == "" {
			continue
		}
		if e.run.unloaded {
			unloaded = append(unloaded, e)
		}
		rec := &e.run.rec
		s.Open = append(s.Open, OpenRun{e.id, e.state, rec.Title, rec.Controllers})
		consider(e.run.previewer.preview(rec.Title), e.started)
		for _, q := range rec.Questions {
			if q.State == status.QuestionOpen && q.AskedAt.After(askedAt) {
				s.Question, askedAt = shorten.Beginning(q.Text), q.AskedAt
			}
		}
	}
	if e := in.lastEnded; e != nil && !e.deleted && e.state.Ended() {
		if consider(*cmp.Or(e.preview, &preview{}), e.ended); e.preview == nil {
			unloaded = append(unloaded, e)
		}
	}
	slices.SortStableFunc(s.Open, func(a, b OpenRun) int { return cmp.Compare(b.State, a.State) }) // "waiting" sorts after "running"
	s.Open, s.Preview, s.PreviewSeq = s.Open[:min(len(s.Open), maxSummaryRuns)], shown.text, shown.seq
	return s, unloaded
}

// loadPreview reads the preview of a run whose text was not read in this term.
func (o *owner) loadPreview(ctx context.Context, e *entry) error {
	r, err := o.load(ctx, e)
	if hasCode(err, status.ErrRunNotFound.ErrCode) { // it has just expired
		return nil
	}
	if err != nil {
		return err
	}
	o.mu.Lock()
	loaded := newRun(e, r.rec)
	loaded.generation = r.generation
	o.mu.Unlock()
	if !loaded.rec.State.Ended() {
		return o.useText(r)
	}
	if err := o.loadText(loaded, false); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.preview == nil {
		e.preview = new(loaded.previewer.preview(loaded.rec.Title))
	}
	return nil
}
