package apiclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// Outcome is what Client.Publish would return for one status of a batch.
type Outcome struct {
	Ack Ack
	Err error
}

// PublishAll sends the statuses in order, without waiting for more than maxInFlight
// acknowledgements. r needs a TryTimeout. If there is an error, nothing was sent.
func (n *NATS) PublishAll(ctx context.Context, r Retries, maxInFlight int, statuses []*Prepared) ([]Outcome, error) {
	b := &batch{
		transport: n, tryTimeout: r.TryTimeout, maxInFlight: maxInFlight, statuses: statuses, outcomes: make([]Outcome, len(statuses)),
		inbox: n.nc.NewInbox(), replies: make(chan *nats.Msg, 4*maxInFlight),
	}
	inboxErr := r.Do(ctx, n.checkInbox)
	for i := range statuses {
		b.pending = append(b.pending, i)
		b.outcomes[i].Err = cmp.Or(inboxErr, ErrNoReply)
	}
	if inboxErr != nil {
		return b.outcomes, nil
	}
	sub, err := n.nc.ChanSubscribe(b.inbox+".*", b.replies)
	if err != nil {
		return nil, fmt.Errorf("subscribe to acknowledgements: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	for backoff := r.backoff(); ; {
		b.sendPending(ctx)
		b.pending = slices.DeleteFunc(b.pending, b.finished)
		if len(b.pending) == 0 || !backoff.Wait(ctx.Done()) {
			return b.outcomes, nil
		}
	}
}

// batch is the state of one PublishAll call.
type batch struct {
	transport   *NATS
	tryTimeout  time.Duration
	maxInFlight int
	statuses    []*Prepared
	outcomes    []Outcome // of the last tries
	pending     []int     // indexes of the statuses to send in this round

	inbox   string // the reply to statuses[i] arrives on <inbox>.<i>
	replies chan *nats.Msg
}

// sendPending sends every status that is not finished, and waits for the replies.
func (b *batch) sendPending(ctx context.Context) {
	inFlight := map[int]bool{}
	sentAt := make([]time.Time, len(b.pending))
	oldest := 0 // pending[:oldest] has outcomes
	next := 0   // pending[next:] is unsent
	timer := time.NewTimer(b.tryTimeout)
	defer timer.Stop()
	for {
		for next < len(b.pending) && len(inFlight) < b.maxInFlight && ctx.Err() == nil {
			i := b.pending[next]
			sentAt[next] = time.Now()
			next++
			if b.finished(i) {
				continue
			}
			if err := b.send(ctx, i); err != nil {
				b.outcomes[i].Err = classifyNATS(err)
				continue
			}
			inFlight[i] = true
		}
		for oldest < next && !inFlight[b.pending[oldest]] {
			oldest++
		}
		if oldest == next { // nothing is in flight
			return
		}
		timer.Reset(time.Until(sentAt[oldest].Add(b.tryTimeout)))
		select {
		case m := <-b.replies: // it counts even after its try has timed out
			if i, ok := b.index(m); ok && !b.finished(i) {
				b.outcomes[i].Ack, b.outcomes[i].Err = b.parseReply(i, m)
				if !errors.Is(b.outcomes[i].Err, errForeignReply) {
					delete(inFlight, i)
				}
			}
		case <-timer.C:
			i := b.pending[oldest]
			delete(inFlight, i)
			if !errors.Is(b.outcomes[i].Err, errForeignReply) {
				b.outcomes[i].Err = Transient(nats.ErrTimeout)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (b *batch) send(ctx context.Context, i int) error {
	m := b.transport.statusMsg(b.statuses[i], b.inbox+"."+strconv.Itoa(i))
	if err := b.transport.stamp(ctx, m, b.statuses[i].Began); err != nil {
		return err
	}
	return b.transport.nc.PublishMsg(b.transport.replies.markDirect(m))
}

func (b *batch) finished(i int) bool { return !Temporary(b.outcomes[i].Err) }

func (b *batch) index(m *nats.Msg) (int, bool) {
	i, err := strconv.Atoi(strings.TrimPrefix(m.Subject, b.inbox+"."))
	return i, err == nil && i >= 0 && i < len(b.statuses)
}

func (b *batch) parseReply(i int, m *nats.Msg) (Ack, error) {
	if isNoResponders(m) {
		return Ack{}, Transient(nats.ErrNoResponders)
	}
	if err := b.transport.replies.check(m, expectAck); err != nil {
		return Ack{}, err
	}
	return b.statuses[i].parseAck(m.Data)
}
