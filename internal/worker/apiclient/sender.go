package apiclient

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
)

const (
	// gatherTime is how long a batch waits for the other deltas of its runop.MergeSlot.
	gatherTime = time.Millisecond
	// A delta above maxSharedBytes gains little from a batch. A batch of maxBatchBytes fits into any
	// max_payload that a server can have.
	maxSharedBytes = 4 << 10
	maxBatchBytes  = 56 << 10
	// refusalTime is how long deltas go singly after a server or a proxy has refused a batch.
	refusalTime = time.Minute
)

// errSendAlone is the outcome of a delta that no batch has settled.
var errSendAlone = Transient(errors.New("the status needs a request of its own"))

// BatchTransport is a Transport that may be able to send several statuses in one request.
type BatchTransport interface {
	Transport
	// takesBatches does not block. It may use the status's run to find out, for a later call.
	takesBatches(*Prepared) bool
	// appendStatus adds the members of a batch's item, other than its conversation.
	appendStatus(body []byte, s *Prepared) []byte
	sendBatch(ctx context.Context, body []byte, began time.Time) ([]byte, error)
}

// Sender sends the merged deltas of all of a publisher's runs, and knows the pace that the server wants. A
// batch has no order, so a run waits for each of its deltas. It is safe for concurrent use, and has no
// goroutine while it is idle.
type Sender struct {
	Pace textbuffer.Pace

	transport    BatchTransport
	timeout      time.Duration
	underWay     atomic.Int64 // calls of Publish
	refusedUntil atomic.Int64 // in Unix nanoseconds

	mu   sync.Mutex   // guards open and its fields
	open *sharedBatch // the batch that is gathering; may be nil
}

type sharedBatch struct {
	body    []byte
	count   int
	began   time.Time // of the oldest item; the server hands back those that this would reject
	done    chan struct{}
	results []publishReply // set before done is closed; nil after a failure
}

// NewSender returns a Sender whose batches wait for their reply until the timeout.
func NewSender(transport BatchTransport, timeout time.Duration) *Sender {
	return &Sender{transport: transport, timeout: timeout}
}

// Publish stores a status. A merged delta first gets one try in a batch, unless it is the only one. In
// all other cases, and after a temporary failure, it returns the result of alone, which can retry.
// alone gets the failure of the try in a batch, or nil if there was none.
func (s *Sender) Publish(ctx context.Context, p *Prepared, alone func(batchErr error) (Ack, error)) (Ack, error) {
	if !p.isMerged {
		return alone(nil)
	}
	hasCompany := s.underWay.Add(1) > 1
	defer s.underWay.Add(-1)
	var ack Ack
	var err error
	isShared := hasCompany && ctx.Err() == nil && s.mayShare(p)
	if isShared {
		ack, err = s.share(ctx, p)
	}
	if !isShared || Temporary(err) {
		ack, err = alone(err)
	}
	if err == nil && !ack.Duplicate {
		s.Pace.Set(ack.FlushInterval)
	}
	return ack, err
}

func (s *Sender) mayShare(p *Prepared) bool {
	return len(p.Data) <= maxSharedBytes && time.Now().UnixNano() > s.refusedUntil.Load() && s.transport.takesBatches(p)
}

func (s *Sender) share(ctx context.Context, p *Prepared) (Ack, error) {
	b, index := s.add(p)
	select {
	case <-b.done:
	case <-ctx.Done():
		return Ack{}, errSendAlone
	}
	if b.results == nil {
		return Ack{}, errSendAlone
	}
	return p.ackOf(b.results[index])
}

func (s *Sender) add(p *Prepared) (b *sharedBatch, index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil || s.open.count == runop.MaxBatchLength || len(s.open.body) >= maxBatchBytes {
		next := &sharedBatch{body: append(make([]byte, 0, maxSharedBytes), '['), done: make(chan struct{})}
		time.AfterFunc(gatherTime, func() { s.send(next) })
		s.open = next
	}
	b = s.open
	b.body = append(b.body, `{"conversation":"`...)
	b.body = append(b.body, p.Conversation...) // a valid id needs no escapes
	b.body = s.transport.appendStatus(append(b.body, `",`...), p)
	b.body = append(b.body, "},"...)
	if b.count == 0 || p.Began.Before(b.began) {
		b.began = p.Began
	}
	b.count++
	return b, b.count - 1
}

func (s *Sender) send(b *sharedBatch) {
	defer close(b.done)
	s.mu.Lock()
	if s.open == b {
		s.open = nil
	}
	s.mu.Unlock()
	b.body[len(b.body)-1] = ']'

	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	defer cancel()
	data, err := s.transport.sendBatch(ctx, b.body, b.began)
	reply := struct{ Results []publishReply }{make([]publishReply, 0, b.count)}
	switch {
	case err == nil && json.Unmarshal(data, &reply) == nil && len(reply.Results) == b.count:
		b.results = reply.Results
	case !Temporary(err):
		s.refusedUntil.Store(time.Now().Add(refusalTime).UnixNano())
	}
}
