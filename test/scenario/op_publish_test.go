//go:build scenario

package scenario

import (
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

var _ = operations.add("publish", operation{weight: 1, run: func(a *actor) {
	if c := a.useConversation(anyConversation); c != nil {
		a.inBackground(func(a *actor) { a.publishBatch(c, 10+a.random.IntN(90)) })
	}
}})

func (a *actor) publishBatch(c *conversation, size int) {
	a.log(c.id, "publish %d statuses to %s", size, c.id)
	var statuses []*published
	var batch []broadcaster.Outgoing
	a.mu.Lock()
	for range size {
		s := a.newStatusLocked(c.current, directCategory)
		statuses = append(statuses, s)
		batch = append(batch, broadcaster.Outgoing{Conversation: status.ConversationID(c.id), Message: a.message(s)})
	}
	a.mu.Unlock()
	results, err := a.publishers.jobs.PublishBatch(a.ctx, batch)
	if err != nil {
		a.log(c.id, "the batch to %s has failed: %.200v", c.id, err)
	}
	for i, result := range results {
		if result.Err == nil {
			a.acknowledge(statuses[i], result.Ack.Sequence)
		}
	}
}
