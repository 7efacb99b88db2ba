package broadcaster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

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
// If any status was not stored, the error wraps the first failure.
func (p *Publisher) PublishBatch(ctx context.Context, batch []Outgoing) ([]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, p.opts.Timeout)
	defer cancel()
	run, err := p.newBatchRun(batch)
	if err != nil {
		return nil, err
	}
	defer run.close()
	backoff := p.backoff()
	for {
		retries := slices.DeleteFunc(run.sendPending(ctx), run.finished)
		if len(retries) == 0 {
			break
		}
		run.pending = retries
		if !backoff.Wait(ctx.Done()) {
			run.failPending(ctx)
			break
		}
	}
	return run.results, run.err()
}

// batchRun is the state of one PublishBatch call.
type batchRun struct {
	p        *Publisher
	messages []*preparedMessage // nil for messages that failed local validation
	results  []Result
	pending  []int // indexes of the messages to send in this round

	inbox   string // the reply to messages[i] arrives on <inbox>.<i>
	sub     *nats.Subscription
	replies chan *nats.Msg
}

func (p *Publisher) newBatchRun(batch []Outgoing) (*batchRun, error) {
	run := &batchRun{
		p:        p,
		messages: make([]*preparedMessage, len(batch)),
		results:  make([]Result, len(batch)),
		inbox:    p.nc.NewInbox(),
		replies:  make(chan *nats.Msg, 2*p.opts.MaxInFlight),
	}
	for i, o := range batch {
		out, err := prepare(o.Conversation, o.Message)
		if err != nil {
			run.results[i].Err = err
			continue
		}
		run.messages[i] = out
		run.pending = append(run.pending, i)
	}
	if len(run.pending) == 0 {
		return run, nil
	}
	sub, err := p.nc.ChanSubscribe(run.inbox+".*", run.replies)
	if err != nil {
		return nil, fmt.Errorf("publish a batch: subscribe to acknowledgements: %w", err)
	}
	run.sub = sub
	return run, nil
}

func (run *batchRun) close() {
	if run.sub != nil {
		_ = run.sub.Unsubscribe()
	}
}

// sendPending sends every message that has no result yet and waits for the replies. It returns
// the indexes of the messages to retry.
func (run *batchRun) sendPending(ctx context.Context) (retries []int) {
	inFlight := map[int]bool{}
	sentAt := make([]time.Time, len(run.pending))
	oldest, next := 0, 0 // pending[:oldest] is finished, pending[next:] is unsent
	timer := time.NewTimer(run.p.opts.AttemptTimeout)
	defer timer.Stop()
	for {
		for next < len(run.pending) && len(inFlight) < run.p.opts.MaxInFlight && ctx.Err() == nil {
			i := run.pending[next]
			sentAt[next] = time.Now()
			next++
			if run.finished(i) {
				continue
			}
			if err := run.send(i); err != nil {
				retries = run.recordResult(i, Ack{}, err, retries)
				continue
			}
			inFlight[i] = true
		}
		for oldest < next && !inFlight[run.pending[oldest]] {
			oldest++
		}
		if oldest == next { // nothing is in flight
			return append(retries, run.pending[next:]...)
		}
		timer.Reset(time.Until(sentAt[oldest].Add(run.p.opts.AttemptTimeout)))
		select {
		case m := <-run.replies:
			i, ok := run.index(m)
			if !ok || run.finished(i) {
				continue
			}
			// A final reply counts even after its attempt has timed out.
			if ack, err := run.parseReply(i, m); inFlight[i] || !retryable(err) {
				delete(inFlight, i)
				retries = run.recordResult(i, ack, err, retries)
			}
		case <-timer.C:
			i := run.pending[oldest]
			delete(inFlight, i)
			retries = run.recordResult(i, Ack{}, fmt.Errorf("publish %s: %w", run.messages[i].subject, nats.ErrTimeout), retries)
		case <-ctx.Done():
			for _, i := range run.pending[oldest:next] {
				if inFlight[i] {
					retries = append(retries, i)
				}
			}
			return append(retries, run.pending[next:]...)
		}
	}
}

// finished reports whether status i has a result.
func (run *batchRun) finished(i int) bool {
	return run.results[i].Err != nil || run.results[i].Ack != Ack{}
}

func (run *batchRun) send(i int) error {
	out := run.messages[i]
	if err := run.p.nc.PublishMsg(out.natsMsg(run.inbox + "." + strconv.Itoa(i))); err != nil {
		return fmt.Errorf("publish %s: %w", out.subject, err)
	}
	return nil
}

// recordResult stores the result of status i, or appends i to retries if the error is
// retryable.
func (run *batchRun) recordResult(i int, ack Ack, err error, retries []int) []int {
	if err != nil && retryable(err) {
		run.messages[i].lastErr = err
		return append(retries, i)
	}
	run.results[i] = Result{Ack: ack, Err: err}
	return retries
}

func (run *batchRun) index(m *nats.Msg) (int, bool) {
	i, err := strconv.Atoi(strings.TrimPrefix(m.Subject, run.inbox+"."))
	return i, err == nil && i >= 0 && i < len(run.messages) && run.messages[i] != nil
}

func (run *batchRun) parseReply(i int, m *nats.Msg) (Ack, error) {
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		return Ack{}, fmt.Errorf("publish %s: %w", run.messages[i].subject, nats.ErrNoResponders)
	}
	return run.messages[i].parseAck(m.Data)
}

func (run *batchRun) failPending(ctx context.Context) {
	for _, i := range run.pending {
		run.results[i].Err = run.messages[i].noAckError(ctx)
	}
}

// err returns an error that summarizes the failures, or nil if there are none.
func (run *batchRun) err() error {
	failed := 0
	var first error
	for _, r := range run.results {
		if r.Err == nil {
			continue
		}
		if failed++; first == nil {
			first = r.Err
		}
	}
	if failed == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d statuses were not stored, first error: %w", failed, len(run.results), first)
}
