package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/directget"
)

// maxBatchBytes limits the reply to one request. The server's own limit is max_pending, at
// which it would treat this connection as a slow consumer.
const maxBatchBytes = 1 << 20

type request = directget.Request

// page is the result of one request.
type page struct {
	messages []Message
	pending  uint64        // matching messages after this page
	upTo     uint64        // multi_last only: the sequence it was read at; 0 if nothing matched
	took     time.Duration // from the request to the end-of-batch marker
	merged   bool          // combines several requests, so it is not a consistent snapshot
}

// get sends a request and reads replies until the end-of-batch marker.
func (r *Reader) get(ctx context.Context, req request) (page, error) {
	req.MaxBytes = cmp.Or(req.MaxBytes, maxBatchBytes)
	conns := r.batches
	hidden := r.cutoffs
	if len(req.MultiLast) > 0 {
		conns = r.smallReads
		hidden = nil // lastOfEach filters its own result
	}
	p, err := r.read(ctx, conns, req, hidden)
	if err == nil && len(req.MultiLast) == 0 { // Snapshot and LastOf check their own results
		err = r.checkCurrent()
	}
	if err != nil {
		return page{}, err
	}
	if n := len(p.messages); n > 0 {
		r.onSequence(max(p.upTo, p.messages[n-1].Sequence))
	}
	return p, nil
}

// getOne requests a single message. found is false if there is none.
func (r *Reader) getOne(ctx context.Context, req request) (m Message, found bool, err error) {
	p, err := r.read(ctx, r.smallReads, req, nil) // it serves only as a position
	if err != nil || len(p.messages) == 0 {
		return Message{}, false, err
	}
	return p.messages[0], true, nil
}

// count returns the number of a subject's stored messages from a sequence on, and the sequence of the first.
func (r *Reader) count(ctx context.Context, subject string, from uint64) (n, first uint64, err error) {
	p, err := r.read(ctx, r.batches, request{Seq: from, NextFor: subject, Batch: 1}, nil)
	if err != nil || len(p.messages) == 0 {
		return 0, 0, err
	}
	return 1 + p.pending, p.messages[0].Sequence, nil
}

// read makes one direct get, without the statuses that are hidden, and translates its errors to those
// of this package.
func (r *Reader) read(ctx context.Context, conns pool, req request, hidden cutoff.Lookup) (page, error) {
	p, err := roundTrip(ctx, r, conns, func(ctx context.Context, nc *nats.Conn) (p page, err error) {
		start := time.Now()
		end, err := directget.GetVisible(ctx, nc, "STATUS", req, hidden.HidesStatus, func(m directget.Message) { p.messages = append(p.messages, Message(m)) })
		p.pending = end.Pending
		p.upTo = end.UpTo
		p.took = time.Since(start)
		return p, err
	})
	if err == nil {
		return p, nil
	}
	if refused, ok := errors.AsType[*RejectedError](err); ok {
		switch refused.Code {
		case 404:
			err = ErrReadFailed
		case 413:
			err = ErrTooManySubjects
		}
	}
	return page{}, fmt.Errorf("read history: %w", err)
}

// roundTrip calls send with a pooled connection and a timeout, and again if no reply arrives.
func roundTrip[T any](ctx context.Context, r *Reader, conns pool, send func(context.Context, *nats.Conn) (T, error)) (answer T, err error) {
	nc, err := conns.acquire(ctx)
	if err != nil {
		return answer, err
	}
	defer conns.release(nc)
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	answer, err = hedge(ctx, &r.latency, nc, func(ctx context.Context) (T, error) { return send(ctx, nc) })
	if errors.Is(err, nats.ErrNoResponders) {
		err = ErrUnavailable
	}
	return answer, err
}
