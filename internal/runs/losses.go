package runs

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// Any node can reject a delta, also while no node owns the runs. It keeps the loss until an owner
// has taken it (text.Missing), and passes it on before the worker's next start or end.

const (
	// maxQueuedLosses bounds the losses that are kept with their ids. As many again are kept without
	// their ids, so that the further losses of an attempt share an entry.
	maxQueuedLosses = 1 << 16
	// lossesPerCall keeps a forwarded call within one message.
	lossesPerCall = 500
)

// loss is a NATS delta that a temporary error kept from being stored.
type loss struct {
	Attempt status.Attempt `json:"attempt,omitempty"`
	// A delta with a message id is identified by Category and ID, as intake sets it, or by Hash if the
	// owner had already taken it.
	Category status.Category `json:"category,omitempty"`
	ID       string          `json:"id,omitempty"`
	Hash     uint64          `json:"hash,omitempty"`
	// Unanswered means that it had no reply subject.
	Unanswered bool `json:"unanswered,omitempty"`
}

// countsAsLoss reports whether the rejection of a delta keeps its run from completing. The sender of
// an HTTP request waits for the error. A delta without an id may be retried unrecognized, so it
// counts only under overload, which is where its publisher has not waited for replies.
func countsAsLoss(reply []byte, hasID bool, reason *status.Error) bool {
	if reason == nil || !reason.Retryable() || replysubject.BurstOf(textenc.BorrowString(reply)) != "" {
		return false
	}
	return hasID || len(reply) == 0 || reason.Is(status.ErrOverloaded)
}

// Lost takes a validated status that was rejected or dropped. It does not wait for storage.
func (s *Service) Lost(valid *ingest.Status, reason *status.Error) {
	fields := valid.Run
	lost := loss{Category: valid.Category, ID: valid.Header.Get(status.HeaderMsgID), Unanswered: len(valid.Reply) == 0}
	part, text, _ := fields.Delta()
	if fields.Run == "" || part == "" {
		return
	}
	changesText := text != "" || string(fields.Raw("replace")) == "true"
	if !changesText || !countsAsLoss(valid.Reply, ingest.IsPublishersID(lost.ID), reason) {
		return
	}
	if _, number := runop.ParseDeltaID(lost.ID); number != 0 && !lost.Unanswered { // its writer waits for the error
		return
	}
	if raw := fields.Raw("attempt"); raw != nil && lost.Attempt.UnmarshalJSON(raw) != nil {
		lost.Attempt = 0 // it is the publisher's own data
	}
	key := journal.Key{Conversation: valid.Conversation, Run: fields.Run}
	if o := s.owner.Load(); o != nil && o.writer.recordLosses(key, lost) == nil {
		return
	}
	s.losses.add(key, lost)
	if lost.Unanswered && s.deps.Clustered { // this stops the run sooner
		_ = s.deps.State.PublishMsg(&nats.Msg{
			Subject: lostSubject,
			Header:  nats.Header{headerSubject: {string(valid.Conversation)}},
			Data:    valid.Data,
		})
	}
}

// deliverLosses passes the queued losses to the owner, until the service stops.
func (s *Service) deliverLosses() {
	for pause.For(s.tasks.Done(), state.TickInterval) {
		keys := s.losses.runs()
		for _, key := range keys {
			if statusErr := s.sendLosses(s.tasks.Context(), key); statusErr != nil {
				break
			}
		}
		if len(keys) == 0 {
			select {
			case <-s.losses.added:
			case <-s.tasks.Done():
			}
		}
	}
}

// flushDeltas returns when the owner knows of every delta of the run that this node has received,
// whether it was forwarded or lost.
func (s *Service) flushDeltas(ctx context.Context, key journal.Key) *status.Error {
	if statusErr := s.awaitForwarded(ctx, key); statusErr != nil {
		return statusErr
	}
	return s.sendLosses(ctx, key)
}

// sendLosses returns when the owner has the run's queued losses. They travel with a read.
func (s *Service) sendLosses(ctx context.Context, key journal.Key) *status.Error {
	for {
		batch := s.losses.peek(key, lossesPerCall)
		if batch == nil {
			return nil
		}
		read := status.RunRequest{Op: runop.Get, Run: key.Run, Parts: new(false)}
		_, statusErr := s.do(ctx, call{
			Conversation: key.Conversation,
			Sender:       Sender{Role: RoleOperator},
			Request:      read,
			Losses:       batch,
		})
		if statusErr != nil && statusErr.Retryable() {
			return statusErr
		}
		s.losses.remove(key, batch)
	}
}

// lossQueue holds the losses that no owner has taken yet. It is safe for concurrent use.
type lossQueue struct {
	added chan struct{} // see pause.Wake

	mu    sync.Mutex // guards the fields below; taken after table.mu
	byRun map[journal.Key]map[loss]bool
	count int
}

func (q *lossQueue) add(key journal.Key, l loss) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.count >= maxQueuedLosses && !q.byRun[key][l] {
		l = loss{Attempt: l.Attempt, Unanswered: l.Unanswered}
	}
	if q.count >= 2*maxQueuedLosses || q.byRun[key][l] {
		return
	}
	if q.count == 0 {
		q.byRun = map[journal.Key]map[loss]bool{}
	}
	if q.byRun[key] == nil {
		q.byRun[key] = map[loss]bool{}
	}
	q.byRun[key][l] = true
	q.count++
	pause.Wake(q.added)
}

func (q *lossQueue) runs() []journal.Key {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Collect(maps.Keys(q.byRun))
}

// peek returns up to limit losses of a run.
func (q *lossQueue) peek(key journal.Key, limit int) (batch []loss) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for l := range q.byRun[key] {
		batch = append(batch, l)
		if len(batch) == limit {
			break
		}
	}
	return batch
}

func (q *lossQueue) remove(key journal.Key, batch []loss) {
	q.mu.Lock()
	defer q.mu.Unlock()
	ofRun := q.byRun[key]
	q.count -= len(ofRun)
	for _, l := range batch {
		delete(ofRun, l)
	}
	q.count += len(ofRun)
	if len(ofRun) == 0 {
		delete(q.byRun, key)
	}
}
