package broadcaster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// maxBatchRequests limits the connections that one batch opens over HTTP.
const maxBatchRequests = 32

// errBatchTimedOut ends the other statuses of a batch when one has exceeded its time.
var errBatchTimedOut = fmt.Errorf("another status of the batch was not acknowledged: %w", context.DeadlineExceeded)

// Outgoing is one status of a batch.
type Outgoing struct {
	Conversation status.ConversationID
	Message      status.Message
}

// Result is the outcome for one status of a batch. Err is nil if the status was stored.
type Result struct {
	Ack Ack
	Err error
}

// PublishBatch publishes many statuses, up to PublisherOptions.MaxInFlight at a time, and
// returns their results in the order of batch. Each status is handled as by Publish, and a
// rejected one does not delay the others. Statuses are sent in order, and those of one subject
// are stored in order unless one has to be retried.
//
// Over HTTP, only statuses of different conversations are in flight together. There,
// PublisherOptions.Timeout applies to each status, and the first one that exceeds it ends the call.
//
// If any status was not stored, the error wraps the first failure.
func (p *Publisher) PublishBatch(ctx context.Context, batch []Outgoing) ([]Result, error) {
	results := make([]Result, len(batch))
	var valid []*apiclient.Prepared
	var slots []*Result // of the valid statuses
	for i, o := range batch {
		out, err := apiclient.Prepare(o.Conversation, apiclient.Status{Message: o.Message})
		results[i].Err = err
		if err == nil {
			valid = append(valid, out)
			slots = append(slots, &results[i])
		}
	}
	nats, isNATS := p.transport.(*apiclient.NATS)
	if !isNATS || len(valid) == 0 {
		p.sendByConversation(ctx, valid, slots)
		return results, batchError(results)
	}
	ctx, cancel := context.WithTimeout(ctx, p.opts.Timeout)
	defer cancel()
	outcomes, err := nats.PublishAll(ctx, p.retries(), p.opts.MaxInFlight, valid)
	if err != nil {
		return nil, fmt.Errorf("publish a batch: %w", err)
	}
	for i, o := range outcomes {
		*slots[i] = Result{ackOf(o.Ack), publishError(ctx, valid[i], o.Err)}
	}
	return results, batchError(results)
}

// sendByConversation waits for each status before it sends the next one of that conversation. An
// array would keep the order too, but its reply has only the last sequence.
func (p *Publisher) sendByConversation(ctx context.Context, statuses []*apiclient.Prepared, results []*Result) {
	indexes := map[status.ConversationID][]int{}
	for i, s := range statuses {
		indexes[s.Conversation] = append(indexes[s.Conversation], i)
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var senders sync.WaitGroup
	defer senders.Wait()
	inFlight := make(chan struct{}, min(p.opts.MaxInFlight, maxBatchRequests))
	for _, conversation := range indexes {
		inFlight <- struct{}{}
		senders.Go(func() {
			defer func() { <-inFlight }()
			for _, i := range conversation {
				results[i].Ack, results[i].Err = p.send(ctx, statuses[i])
				if errors.Is(results[i].Err, context.DeadlineExceeded) {
					giveUp(errBatchTimedOut)
				}
			}
		})
	}
}

// batchError returns an error that summarizes the failures, or nil if there are none.
func batchError(results []Result) error {
	failed := 0
	var first error
	for _, r := range results {
		if r.Err == nil {
			continue
		}
		failed++
		if first == nil {
			first = r.Err
		}
	}
	if failed == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d statuses were not stored, first error: %w", failed, len(results), first)
}
