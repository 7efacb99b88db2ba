package intake

import (
	"cmp"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

func (l localSink) Knows(c status.ConversationID, cat status.Category) bool {
	return l.service.deps.Directory.KnowsCategory(c, cat)
}

func (l localSink) StoreEach(msgs []*nats.Msg, authorizer ingest.Authorizer) []ingest.Outcome {
	if len(msgs) == 0 {
		return nil
	}
	return l.sendUntilDecided(msgs, func(msgs []*nats.Msg, indexes []int, deadline time.Time) []ingest.Outcome {
		batch := localBatch{localSink: l, msgs: msgs, indexes: indexes, authorizer: authorizer, deadline: deadline}
		return batch.send()
	})
}

// localBatch is one try to store independent statuses.
type localBatch struct {
	localSink
	msgs       []*nats.Msg
	indexes    []int // of msgs, as the authorizer knows them
	authorizer ingest.Authorizer
	deadline   time.Time

	waiter *waiter
	runs   ingest.RunBatch
}

func (l *localBatch) send() []ingest.Outcome {
	l.waiter = l.service.acks.registerBatch(len(l.msgs))
	l.runs = l.service.deps.Runs.NewBatch()
	for next := 0; next < len(l.msgs); {
		next = l.sendTurn(next)
	}
	return l.awaitOutcomes(l.waiter, time.After(time.Until(l.deadline)))
}

// sendTurn admits the messages from index first together, and returns the index of the next turn. They
// count as light, as they would one by one. The usual batch, of small deltas, is one turn.
func (l *localBatch) sendTurn(first int) int {
	end, cost := nextTurn(l.msgs, first, ingest.MaxBurst)
	turnRefusal := errOverloaded
	if l.reserve(l.msgs[first:end], cost, true, l.deadline) {
		defer l.service.window.Queued(-cost)
		turnRefusal = l.authorizer.AuthorizeSender()
	}
	defer l.runs.Flush()
	inbox := l.service.acks.inbox(l.waiter)
	for i := first; i < end; i++ {
		refusal := cmp.Or(turnRefusal, l.authorizer.AuthorizeItem(l.indexes[i]))
		if refusal == nil {
			l.msgs[i].Reply = ingest.ItemReply(inbox, i)
			refusal = l.storeCounted(l.runs, l.msgs[i])
		} else {
			l.Rejected(refusal)
		}
		if refusal != nil {
			l.service.acks.fail(l.waiter, i, refusal)
		}
	}
	return end
}

// Unbatched is the ingest.RunBatch of a Submitter that sends each status at once.
type Unbatched struct{ ingest.Submitter }

// Flush has nothing to send.
func (Unbatched) Flush() {}
