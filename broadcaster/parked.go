package broadcaster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

const (
	// lookupsAtOnce bounds the conversations that the directory is asked about at a time,
	// so that services with ids of which nobody has heard leave it to browsers as well.
	maxConcurrentLookups = 4
	// longestLookup is how long a status waits for the answer, with the wait for its turn.
	lookupTimeout = 5 * time.Second
)

// parked are the statuses whose conversation the directory has to look up first. They
// wait in lines, one for each conversation, and hold up no other:
//
//	status ─▶ known, and no line ─▶ forwarded
//	   └────▶ line ─▶ the answer ─▶ all of the line is forwarded, or refused, in order
//
// Each worker has its own, which nobody else touches.
type parkedStatuses struct {
	queues       map[status.ConversationID][]parkedSubmission
	count, bytes int // of the statuses in all lines
	results      chan lookupResult
}

// held is a submission in a line.
type parkedSubmission struct {
	submission
	release func() *status.Error // from Options.Hold
}

func (b *Broadcaster) park(m submission, id status.ConversationID, cat status.Category) parkedSubmission {
	if b.opts.Hold == nil {
		return parkedSubmission{m, func() *status.Error { return nil }}
	}
	return parkedSubmission{m, b.opts.Hold(id, cat)}
}

// answer is what the directory says of a conversation.
type lookupResult struct {
	id         status.ConversationID
	categories []status.Category
	err        error
	numCovered int // how many statuses were in the line when the lookup began
}

func newParkedStatuses() *parkedStatuses {
	return &parkedStatuses{queues: map[status.ConversationID][]parkedSubmission{}, results: make(chan lookupResult)}
}

// take processes a submission, or has it wait in its conversation's line.
func (b *Broadcaster) processOrPark(p *parkedStatuses, m submission) {
	id, cat, err := b.parse(m.Subject)
	waiting, isWaiting := p.queues[id]
	switch {
	case err != nil || !isWaiting && b.dir.Remembers(id) && !b.mayFindCategory(id, cat):
		b.process(m, b.dir.Categories)
		return
	case p.count >= b.opts.QueueLength || p.bytes+m.size > b.opts.MaxPendingBytes/b.opts.Workers:
		b.reject(m.Subject, m.Reply, status.ErrOverloaded.Withf("too many statuses are waiting for a directory lookup: publish again with the same id"))
		return
	}
	p.queues[id] = append(waiting, b.park(m, id, cat))
	p.count++
	p.bytes += m.size
	if !isWaiting {
		b.startLookup(p, id)
	}
}

// mayFind reports whether another node may have added a category that this one does not know.
func (b *Broadcaster) mayFindCategory(id status.ConversationID, cat status.Category) bool {
	finder, ok := b.dir.(categoryFinder)
	return ok && cat != status.RunRequests && finder.MayFindCategory(id, cat)
}

// ask starts one lookup for all the statuses that are in the conversation's line now.
func (b *Broadcaster) startLookup(p *parkedStatuses, id status.ConversationID) {
	waiting := p.queues[id]
	var wanted []status.Category
	for _, m := range waiting {
		if _, cat, _ := b.parse(m.Subject); b.mayFindCategory(id, cat) {
			wanted = append(wanted, cat)
		}
	}
	numCovered := len(waiting)
	go func() { // ends when the worker takes the answer, which it waits for
		a := b.lookUp(id, wanted...)
		a.numCovered = numCovered
		p.results <- a
	}()
}

// answered processes a line. A status that joined it during the lookup may have a category that is
// newer than the answer. It waits for another lookup, and so do those behind it.
func (b *Broadcaster) finishLookup(p *parkedStatuses, a lookupResult) {
	waiting := p.queues[a.id]
	for i, m := range waiting {
		if _, cat, _ := b.parse(m.Subject); i >= a.numCovered && a.err == nil && cat != status.RunRequests && !slices.Contains(a.categories, cat) {
			p.queues[a.id] = slices.Clone(waiting[i:])
			b.startLookup(p, a.id)
			return
		}
		p.count--
		p.bytes -= m.size
		if refusal := m.release(); refusal != nil {
			b.reject(m.Subject, m.Reply, refusal)
			continue
		}
		b.process(m.submission, func(context.Context, status.ConversationID) ([]status.Category, error) { return a.categories, a.err })
	}
	delete(p.queues, a.id)
}

// lookUp asks the directory when it is the conversation's turn. The wanted categories are
// those for which mayFind is true.
func (b *Broadcaster) lookUp(id status.ConversationID, wanted ...status.Category) lookupResult {
	ctx, cancel := context.WithTimeout(b.tasks.Context(), lookupTimeout)
	defer cancel()
	select {
	case b.lookupSlots <- struct{}{}:
		defer func() { <-b.lookupSlots }()
	case <-ctx.Done():
		return lookupResult{id: id, err: fmt.Errorf("%w: too many conversation lookups in progress", directory.ErrUnavailable)}
	}
	categories, err := b.dir.Categories(ctx, id)
	if err == nil && len(wanted) > 0 {
		for _, cat := range wanted {
			if !b.dir.(categoryFinder).FindCategory(ctx, id, cat) {
				break // it has asked the leader, which settles the others too
			}
		}
		categories, err = b.dir.Categories(ctx, id)
	}
	return lookupResult{id: id, categories: categories, err: err}
}
