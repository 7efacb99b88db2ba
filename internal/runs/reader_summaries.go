package runs

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

const (
	// summariesPerRequest and summaryBytes end one request to the owner.
	summariesPerRequest = 1000
	summaryBytes        = 64 << 10
)

// Summaries returns a summary for each conversation, in the same order. It never waits for storage.
// With previews, the owner looks up those that it lacks afterwards, and then calls Nodes.Changed.
func (s *Service) Summaries(ctx context.Context, conversations []status.ConversationID, previews bool) ([]catalog.Summary, error) {
	all := make([]catalog.Summary, 0, len(conversations))
	for len(all) < len(conversations) {
		rest := conversations[len(all):]
		data, statusErr := s.do(ctx, call{
			Sender:        Sender{Role: roleFeed},
			Request:       status.RunRequest{Op: runop.List, Parts: &previews},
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
func (rd *reader) summaries(c call) (all []catalog.Summary) {
	size := 0
	for _, id := range c.Conversations {
		s := rd.summarize(id, *c.Request.Parts)
		all = append(all, s)
		size += len(s.Question) + len(s.Preview)
		for _, r := range s.Open {
			size += len(r.ID) + len(r.Title) + len(r.WaitingStep)
			for _, u := range slices.Concat(r.Controllers, r.Approvers) {
				size += len(u) + len(`"",`)
			}
		}
		if size > summaryBytes {
			break
		}
	}
	return all
}

func (rd *reader) summarize(c status.ConversationID, previews bool) catalog.Summary {
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	recordOf := func(e *catalog.Entry) *state.Record { return &rd.table.loaded[e].rec }
	previewOf := func(e *catalog.Entry) (text.Preview, bool) { return rd.table.loaded[e].previewLocked() }
	s, unknown := rd.table.catalog.Summarize(c, recordOf, previewOf)
	if previews && unknown != nil {
		rd.previews.requestLocked(unknown)
	}
	return s
}
