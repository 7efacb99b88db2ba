package fanout

import (
	"sync"
	"time"
)

// askTogether is how many topics are returned together: what is found in the stream must
// fit into one answer, of 1024 subjects.
const askTogether = 64

const (
	// maxTurns is in how many parts the topics are checked, one after the other,
	// within CheckEvery: very many do not ask all at once.
	maxTurns = 30
	minTurn  = 100 * time.Millisecond
)

func turnsIn(every time.Duration) int {
	return int(max(1, min(every/minTurn, maxTurns)))
}

// dueQueue says which feeds are to be checked: when the stream is asked whether it has
// something that did not come. Safe for concurrent use.
type dueQueue struct {
	mu      sync.Mutex // guards what follows and every feed's dueState
	some    *sync.Cond // something is due, or stopped
	turns   []map[*feed]struct{}
	entered int     // topics so far
	due     []*feed // first in, first out; those that are due no more stand in it as well
	stopped bool
}

// dueState is what dueQueue keeps with a feed.
type dueState struct {
	turn int
	due  bool
}

func newDueQueue(turns int) *dueQueue {
	q := &dueQueue{turns: make([]map[*feed]struct{}, turns)}
	q.some = sync.NewCond(&q.mu)
	for i := range q.turns {
		q.turns[i] = map[*feed]struct{}{}
	}
	return q
}

// enter gives the feed a turn, one after the other.
func (q *dueQueue) enter(f *feed) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f.check.turn = q.entered % len(q.turns)
	q.entered++
	q.turns[f.check.turn][f] = struct{}{}
}

// forget takes the feed out.
func (q *dueQueue) forget(f *feed) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.turns[f.check.turn], f)
	f.check.due = false
}

// Turns is in how many parts the feeds are checked, one after the other.
func (q *dueQueue) Turns() int { return len(q.turns) }

// Soon has the feed checked as soon as possible.
func (q *dueQueue) Soon(f *feed) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.addLocked(f)
}

// AllSoon has every feed checked as soon as possible.
func (q *dueQueue) AllSoon() {
	for turn := range q.turns {
		q.TurnSoon(turn)
	}
}

// TurnSoon has those checked that have their turn.
func (q *dueQueue) TurnSoon(turn int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for f := range q.turns[turn] {
		q.addLocked(f)
	}
}

func (q *dueQueue) addLocked(f *feed) {
	if _, entered := q.turns[f.check.turn][f]; !entered || f.check.due {
		return
	}
	f.check.due = true
	q.due = append(q.due, f)
	q.some.Signal()
}

// Next waits for feeds that are due, and returns some of them. There are none after
// Stop.
func (q *dueQueue) Next() (due []*feed) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for len(q.due) == 0 && !q.stopped {
			q.some.Wait()
		}
		if q.stopped {
			return nil
		}
		for len(q.due) > 0 && len(due) < askTogether {
			f := q.due[0]
			q.due = q.due[1:]
			if f.check.due {
				f.check.due = false
				due = append(due, f)
			}
		}
		if len(due) > 0 {
			return due
		}
	}
}

// Stop has Next return nothing any more.
func (q *dueQueue) Stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
	q.some.Broadcast()
}
