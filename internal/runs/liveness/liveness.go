// Package liveness knows which workers a node keeps from being heard, because it holds their
// messages in a queue or has rejected them. Intake reports those messages, and the owner
// of the runs asks every node before it lets a run time out.
package liveness

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

const (
	// generationSize is how many workers are remembered, at least, after their last message.
	generationSize = 1 << 15
	// maxBarrierWait leaves time to reply within another node's request timeout.
	maxBarrierWait = 400 * time.Millisecond
)

// Worker identifies one attempt of a run.
type Worker struct {
	Conversation status.ConversationID `json:"conversation"`
	Run          string                `json:"run"`
	// Attempt is 0 for a run without attempts, whose statuses may have any value in that field.
	Attempt status.Attempt `json:"attempt,omitempty"`
}

// WorkerOf returns the worker for which a status or a run request counts as a heartbeat. The payload
// need not be valid. It allocates nothing for the usual status without a run.
func WorkerOf(c status.ConversationID, cat status.Category, payload []byte) (Worker, bool) {
	fields := status.RunFieldsOf(payload)
	if fields.Run == "" {
		return Worker{}, false
	}
	if cat == status.RunRequests && !isHeartbeat(payload) {
		return Worker{}, false
	}
	var attempt status.Attempt
	if raw := fields.Raw("attempt"); raw != nil && attempt.UnmarshalJSON(raw) != nil {
		attempt = 0
	}
	return Worker{c, strings.Clone(fields.Run), max(attempt, 1)}, true
}

func isHeartbeat(body []byte) bool {
	var request struct{ Op string }
	_ = json.Unmarshal(body, &request) // an invalid request has no operation
	op, known := runop.Find(request.Op)
	return known && op.Effect != runop.Reads
}

// Report is what one or more nodes know about some workers. It has no times, because clocks differ.
type Report struct {
	// Lag means that messages which had arrived this long before the question may still be unread.
	Lag time.Duration `json:"lag,omitempty"`
	// Lags has the longer lags of single workers, by their index.
	Lags map[int]time.Duration `json:"lags,omitempty"`
	// Silence is the time since a message was last held or rejected, by the worker's index.
	Silence map[int]time.Duration `json:"silence,omitempty"`
}

// AddLag records the lag of the worker with an index.
func (r *Report) AddLag(i int, lag time.Duration) {
	if lag <= max(r.Lag, r.Lags[i]) {
		return
	}
	if r.Lags == nil {
		r.Lags = map[int]time.Duration{}
	}
	r.Lags[i] = lag
}

// Merge adds another node's report on the same workers to a result of Tracker.Report.
func (r *Report) Merge(other Report) {
	r.Lag = max(r.Lag, other.Lag)
	for i, lag := range other.Lags {
		r.AddLag(i, lag)
	}
	for i, silence := range other.Silence {
		if known, ok := r.Silence[i]; !ok || silence < known {
			r.Silence[i] = silence
		}
	}
}

// Tracker records the delayed messages of one node. It is safe for concurrent use.
type Tracker struct {
	barrier  func() error
	barriers singleflight.Group

	mu            sync.Mutex // guards the fields below
	waiting       map[Worker]int
	recent, older map[Worker]time.Time // when the last wait ended
	readUpTo      time.Time            // start of the last successful barrier
}

// NewTracker returns a Tracker. barrier must return when every message that has reached the node is
// processed or passed to Hold, and fail when the node stops.
func NewTracker(barrier func() error) *Tracker {
	return &Tracker{barrier: barrier, waiting: map[Worker]int{}, recent: map[Worker]time.Time{}, readUpTo: time.Now()}
}

// Hold records that a message begins to wait. Call done once, when it is passed on or rejected.
// done is nil if the message is not from a worker.
func (t *Tracker) Hold(c status.ConversationID, cat status.Category, payload []byte) (done func()) {
	w, ok := WorkerOf(c, cat, payload)
	if !ok {
		return nil
	}
	t.count(w, 1)
	return func() { t.count(w, -1) }
}

func (t *Tracker) count(w Worker, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// The run may not use attempts, in which case the owner asks about attempt 0.
	for _, attempt := range [...]status.Attempt{w.Attempt, 0} {
		w.Attempt = attempt
		t.waiting[w] += n
		if t.waiting[w] > 0 {
			continue
		}
		delete(t.waiting, w)
		if len(t.recent) >= 2*generationSize {
			t.older = t.recent
			t.recent = map[Worker]time.Time{}
		}
		t.recent[w] = time.Now()
	}
}

// Report describes the workers. A barrier that takes too long continues, and serves a later call.
func (t *Tracker) Report(ctx context.Context, workers []Worker) Report {
	askedAt := time.Now()
	select {
	case <-t.barriers.DoChan("", t.catchUp):
	case <-time.After(maxBarrierWait):
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r := Report{Lag: max(askedAt.Sub(t.readUpTo), 0), Silence: map[int]time.Duration{}}
	for i, w := range workers {
		switch {
		case t.waiting[w] > 0:
			r.Silence[i] = 0
		case !t.recent[w].IsZero():
			r.Silence[i] = time.Since(t.recent[w])
		case !t.older[w].IsZero():
			r.Silence[i] = time.Since(t.older[w])
		}
	}
	return r
}

func (t *Tracker) catchUp() (any, error) {
	startedAt := time.Now()
	err := t.barrier()
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.readUpTo = startedAt
	}
	return nil, err
}
