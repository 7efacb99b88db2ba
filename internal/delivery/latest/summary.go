package latest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

// summaryTimeout is how long a new entry waits for its runs. It is then sent without them.
const summaryTimeout = 2 * time.Second

// summaryBatch is how many conversations share one timeout.
const summaryBatch = 500

// summaries tracks the conversations whose summary must be fetched again. The owner changes a run
// before it publishes the status, so a summary is never older than the status that caused its
// request. One request serves all feeds of the node.
type summaries struct {
	wake    chan struct{}
	failing atomic.Bool // the last request failed

	mu       sync.Mutex                     // guards outdated
	outdated map[status.ConversationID]bool // true if it must be fetched at once
}

// request schedules a fetch: at once, or within Interval.
func (s *summaries) request(c status.ConversationID, urgent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outdated == nil {
		s.outdated = map[status.ConversationID]bool{}
	}
	s.outdated[c] = s.outdated[c] || urgent
	if urgent {
		pause.Wake(s.wake)
	}
}

// take removes and returns the urgent requests, or all of them.
func (s *summaries) take(all bool) map[status.ConversationID]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := s.outdated
	s.outdated = nil
	if all {
		return due
	}
	for c, urgent := range due {
		if !urgent {
			if s.outdated == nil {
				s.outdated = map[status.ConversationID]bool{}
			}
			s.outdated[c] = false
			delete(due, c)
		}
	}
	return due
}

// RunsChanged makes the feeds read the runs of some conversations again, or of all if ids is nil.
// It is for changes that publish no status, such as a restore or an expiry.
func (h *Hub) RunsChanged(ids []status.ConversationID) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if ids == nil {
		ids = slices.AppendSeq(slices.Collect(maps.Keys(h.entries)), maps.Keys(h.ranking))
	}
	for _, c := range ids {
		if len(h.entries[c]) > 0 {
			h.requestSummary(c, false)
		}
		for _, f := range h.ranking[c] {
			f.rerank(c)
		}
	}
}

// fetchSummaries serves the requests until ctx ends.
func (h *Hub) fetchSummaries(ctx context.Context) {
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	for {
		select {
		case <-h.summaries.wake:
			h.updateSummaries(ctx, h.summaries.take(false))
		case <-ticker.C:
			h.updateSummaries(ctx, h.summaries.take(true))
			h.completeStored(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (h *Hub) updateSummaries(ctx context.Context, due map[status.ConversationID]bool) {
	// Entries that are linked from now on make their own request.
	entries := map[status.ConversationID][]*entry{}
	h.mu.RLock()
	for c := range due {
		if len(h.entries[c]) > 0 {
			entries[c] = slices.Clone(h.entries[c])
		}
	}
	h.mu.RUnlock()
	// A late summary announces its entry, so use the same order as Feed.load.
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(entries)), summaryBatch) {
		found, err := h.readSummaries(ctx, ids, true)
		if h.deps.Await(ctx) != nil {
			return
		}
		for i, c := range ids {
			var s *catalog.Summary
			if err == nil {
				s = new(found[i])
			} else {
				h.summaries.request(c, false)
			}
			for _, e := range entries[c] {
				e.feed.setSummary(e, s, due[c])
			}
		}
	}
}

func (h *Hub) readSummaries(ctx context.Context, ids []status.ConversationID, previews bool) ([]catalog.Summary, error) {
	timed, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	found, err := h.deps.Summaries(timed, ids, previews)
	if ctx.Err() == nil && !h.summaries.failing.Swap(err != nil) && err != nil {
		h.deps.Logger.Warn("latest feeds cannot read the state of runs; retrying", "error", err)
	}
	return found, err
}
