package runs

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

const (
	// summariesPerRequest, summaryBytes and summaryTime end one request to the owner.
	summariesPerRequest = 1000
	summaryBytes        = 64 << 10
	summaryTime         = 200 * time.Millisecond
)

// Summaries returns a summary for each conversation, in the same order. Without previews, nothing
// is read from storage.
func (s *Service) Summaries(ctx context.Context, conversations []status.ConversationID, previews bool) ([]catalog.Summary, error) {
	all := make([]catalog.Summary, 0, len(conversations))
	for len(all) < len(conversations) {
		rest := conversations[len(all):]
		data, statusErr := s.do(ctx, call{
			Sender: Sender{Role: roleFeed}, Request: status.RunRequest{Op: runop.List, Parts: &previews},
			Conversations: rest[:min(len(rest), summariesPerRequest)],
		})
		if statusErr != nil {
			return nil, statusErr
		}
		var some []catalog.Summary
		if err := json.Unmarshal(data, &some); err != nil || len(some) == 0 || len(some) > len(rest) {
			return nil, errUnavailable
		}
		all = append(all, some...)
	}
	return all, nil
}

// summaries returns the summaries of the first conversations, at least one.
func (rd *reader) summaries(ctx context.Context, c call) (all []catalog.Summary, err error) {
	size, startedAt := 0, time.Now()
	for _, id := range c.Conversations {
		s, unloaded := rd.summarize(id)
		if unloaded != nil && *c.Request.Parts {
			if err := journal.InParallel(unloaded, func(e *catalog.Entry) error { return rd.loadPreview(ctx, e) }); err != nil {
				return nil, err
			}
			s, _ = rd.summarize(id)
		}
		all, size = append(all, s), size+len(s.Question)+len(s.Preview)
		for _, r := range s.Open {
			size += len(r.ID) + len(r.Title) + len(r.WaitingStep)
			for _, u := range slices.Concat(r.Controllers, r.Approvers) {
				size += len(u) + len(`"",`)
			}
		}
		if size > summaryBytes || time.Since(startedAt) > summaryTime {
			break
		}
	}
	return all, nil
}

func (rd *reader) summarize(c status.ConversationID) (s catalog.Summary, unloaded []*catalog.Entry) {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	return rd.catalog.Summarize(c, func(e *catalog.Entry) (*state.Record, *text.Text, bool) {
		r := rd.loaded[e]
		return &r.rec, &r.text, !r.unloaded
	})
}

// loadPreview reads the preview of a run whose text was not read in this term.
func (rd *reader) loadPreview(ctx context.Context, e *catalog.Entry) error {
	r, err := rd.load(ctx, e)
	if errors.Is(err, status.ErrRunNotFound) { // it has just expired
		return nil
	}
	if err != nil {
		return err
	}
	rd.mu.Lock()
	loaded := newRun(e, r.rec)
	loaded.generation = r.generation
	rd.mu.Unlock()
	if !loaded.rec.State.Ended() {
		return rd.writer.useText(r)
	}
	if err := rd.storage.loadText(loaded, false); err != nil {
		return err
	}
	rd.mu.Lock()
	defer rd.mu.Unlock()
	if e.Preview == nil {
		e.Preview = new(loaded.text.Preview(loaded.rec.Title))
	}
	return nil
}
