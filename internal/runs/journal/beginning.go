package journal

import (
	"context"
	"encoding/json"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

// recordsForEarliestStart is how many records EarliestStart reads, of those that were changed longest ago.
const recordsForEarliestStart = 16

// EarliestStart returns when a run started, or one of the conversation's oldest runs if run is empty. It returns
// the zero time if there is none. Any replica may answer.
func (s *Store) EarliestStart(ctx context.Context, c status.ConversationID, run string) (earliest time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	req := directget.Request{Seq: 1, NextFor: subjectsOf(c, kindState), Batch: recordsForEarliestStart, MaxBytes: scanBytes}
	if run != "" {
		req.NextFor = Key{c, run}.subject(kindState)
	}
	_, err = directget.Get(ctx, s.state, streamRuns, req, func(m directget.Message) {
		var rec state.Record
		if json.Unmarshal(m.Data, &rec) != nil || rec.StartedAt.IsZero() {
			return
		}
		if earliest.IsZero() || rec.StartedAt.Before(earliest) {
			earliest = rec.StartedAt
		}
	})
	return earliest, err
}
