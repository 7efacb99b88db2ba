//go:build scenario

package scenario

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const (
	// floodedRetention has space for all other statuses of a scenario, so the oracle excuses no gap in them.
	floodedRetention = "retention { max_bytes: 48MB }\n"
	floodID          = "flood"
	// The flood is larger than the store.
	floodBatches, floodBatchSize, floodStatusBytes = 60, 15, 60_000
)

// flood fills the store with one conversation, during whatever faults there are. It then deletes that
// conversation, to keep the backup small.
func (w *world) flood(ctx context.Context) {
	a := w.newActor("flood", 0)
	if w.plan.smallRetention || !sleep(ctx, between(a.random, time.Second, 20*time.Second)) {
		return
	}
	if !w.plan.accessInToken {
		a.change(floodID, http.MethodPut, "/conversations/"+floodID, object{"owner": "nobody"})
	}
	a.log(floodID, "flood one conversation")
	message := status.Message{Category: directCategory, Text: strings.Repeat("-", floodStatusBytes)}
	for range floodBatches {
		var batch []broadcaster.Outgoing
		for range floodBatchSize {
			batch = append(batch, broadcaster.Outgoing{Conversation: floodID, Message: message})
		}
		if _, err := a.publishers.jobs.PublishBatch(a.ctx, batch); err != nil {
			a.log(floodID, "a batch of the flood has failed: %.200v", err)
		}
	}
	a.log(floodID, "the flood has ended")
	a.change(floodID, http.MethodDelete, "/conversations/"+floodID, nil)
}
