package runexec

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	withdrawTimeout    = 5 * time.Second
	withdrawRetryDelay = 500 * time.Millisecond
)

// questions withdraws the questions that no `ask` waits for any more. A killed `ask` cannot do
// that itself. It is safe for concurrent use.
type questions struct {
	changed chan struct{}
	// withdrawing is held during a withdrawal, which must not overtake a new ask with the same id.
	withdrawing sync.Mutex

	mu          sync.Mutex     // guards the fields below
	waiting     map[string]int // by id; 0 means abandoned
	latest      status.Run
	uncancelled status.Run // the latest version without a cancel
}

func newQuestions() *questions {
	return &questions{changed: make(chan struct{}, 1), waiting: map[string]int{}}
}

// hold keeps a question open until release is called.
func (q *questions) hold(id string) (release func()) {
	q.withdrawing.Lock()
	defer q.withdrawing.Unlock()
	q.change(func() { q.waiting[id]++ })
	return func() { q.change(func() { q.waiting[id]-- }) }
}

func (q *questions) observe(run status.Run) {
	q.change(func() {
		if run.Rev > q.latest.Rev {
			q.latest = run
		}
		if run.Rev > q.uncancelled.Rev && !run.CancelRequested {
			q.uncancelled = run
		}
	})
}

func (q *questions) change(do func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	do()
	pause.Wake(q.changed)
}

// closedByCancel reports whether the cancelled run has a question that was not closed before.
func (q *questions) closedByCancel(run status.Run) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, now := range run.Questions {
		before := q.uncancelled.Questions[id]
		if now.State == status.QuestionClosed && (before.State != status.QuestionClosed || !before.AskedAt.Equal(now.AskedAt)) {
			return true
		}
	}
	return false
}

// withdrawAbandoned returns when ctx ends. It goes by the run's state, because a question can be
// stored after its `ask` has died.
func (q *questions) withdrawAbandoned(ctx context.Context, client apiclient.Client) {
	for {
		select {
		case <-q.changed:
		case <-ctx.Done():
			return
		}
		if err := q.withdrawOne(ctx, client); apiclient.Temporary(err) && pause.For(ctx.Done(), withdrawRetryDelay) {
			pause.Wake(q.changed)
		}
	}
}

func (q *questions) withdrawOne(ctx context.Context, client apiclient.Client) error {
	q.withdrawing.Lock()
	defer q.withdrawing.Unlock()
	request, found := q.nextWithdrawal()
	if !found {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	run, err := client.Try(ctx, request)
	if !apiclient.Temporary(err) { // it is refused if an answer came first
		q.change(func() { delete(q.waiting, request.Question) })
		q.observe(run)
	}
	return err
}

func (q *questions) nextWithdrawal() (status.RunRequest, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, waiting := range q.waiting {
		if waiting == 0 && q.latest.Questions[id].State == status.QuestionOpen {
			return status.RunRequest{Op: runop.Withdraw, Run: q.latest.ID, Question: id, Attempt: q.latest.Attempt}, true
		}
	}
	return status.RunRequest{}, false
}
