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
	lookupsAtOnce = 4
	// longestLookup is how long a status waits for the answer, with the wait for its turn.
	longestLookup = 5 * time.Second
)

// parked are the statuses whose conversation the directory has to look up first. They
// wait in lines, one for each conversation, and hold up no other:
//
//	status ─▶ known, and no line ─▶ forwarded
//	   └────▶ line ─▶ the answer ─▶ all of the line is forwarded, or refused, in order
//
// Each worker has its own, which nobody else touches.
type parked struct {
	lines         map[status.ConversationID][]held
	number, bytes int // of the statuses in all lines
	answers       chan answer
}

// held is a submission in a line.
type held struct {
	submission
	release func() *status.Error // from Options.Hold
}

func (b *Broadcaster) hold(m submission, id status.ConversationID, cat status.Category) held {
	if b.opts.Hold == nil {
		return held{m, func() *status.Error { return nil }}
	}
	return held{m, b.opts.Hold(id, cat)}
}

// answer is what the directory says of a conversation.
type answer struct {
	id         status.ConversationID
	categories []status.Category
	err        error
	covers     int // how many statuses were in the line when the lookup began
}

func newParked() *parked {
	return &parked{lines: map[status.ConversationID][]held{}, answers: make(chan answer)}
}

// take processes a submission, or has it wait in its conversation's line.
func (b *Broadcaster) take(p *parked, m submission) {
	id, cat, err := b.parse(m.Subject)
	line, waits := p.lines[id]
	switch {
	case err != nil || !waits && b.dir.Remembers(id) && !b.mayFind(id, cat):
		b.process(m, b.dir.Categories)
		return
	case p.number >= b.opts.QueueLength || p.bytes+m.size > b.opts.MaxPendingBytes/b.opts.Workers:
		b.refuse(m.Subject, m.Reply, status.ErrOverloaded.Withf("too many statuses are waiting for a directory lookup: publish again with the same id"))
		return
	}
	p.lines[id] = append(line, b.hold(m, id, cat))
	p.number++
	p.bytes += m.size
	if !waits {
		b.ask(p, id)
	}
}

// mayFind reports whether another node may have added a category that this one does not know.
func (b *Broadcaster) mayFind(id status.ConversationID, cat status.Category) bool {
	finder, ok := b.dir.(categoryFinder)
	return ok && cat != status.RunRequests && finder.MayFindCategory(id, cat)
}

// ask starts one lookup for all the statuses that are in the conversation's line now.
func (b *Broadcaster) ask(p *parked, id status.ConversationID) {
	line := p.lines[id]
	var wanted []status.Category
	for _, m := range line {
		if _, cat, _ := b.parse(m.Subject); b.mayFind(id, cat) {
			wanted = append(wanted, cat)
		}
	}
	covers := len(line)
	go func() { // ends when the worker takes the answer, which it waits for
		a := b.lookUp(id, wanted...)
		a.covers = covers
		p.answers <- a
	}()
}

// answered processes a line. A status that joined it during the lookup may have a category that is
// newer than the answer. It waits for another lookup, and so do those behind it.
func (b *Broadcaster) answered(p *parked, a answer) {
	line := p.lines[a.id]
	for i, m := range line {
		if _, cat, _ := b.parse(m.Subject); i >= a.covers && a.err == nil && cat != status.RunRequests && !slices.Contains(a.categories, cat) {
			p.lines[a.id] = slices.Clone(line[i:])
			b.ask(p, a.id)
			return
		}
		p.number--
		p.bytes -= m.size
		if refusal := m.release(); refusal != nil {
			b.refuse(m.Subject, m.Reply, refusal)
			continue
		}
		b.process(m.submission, func(context.Context, status.ConversationID) ([]status.Category, error) { return a.categories, a.err })
	}
	delete(p.lines, a.id)
}

// lookUp asks the directory when it is the conversation's turn. The wanted categories are
// those for which mayFind is true.
func (b *Broadcaster) lookUp(id status.ConversationID, wanted ...status.Category) answer {
	ctx, cancel := context.WithTimeout(b.tasks.Context(), longestLookup)
	defer cancel()
	select {
	case b.lookups <- struct{}{}:
		defer func() { <-b.lookups }()
	case <-ctx.Done():
		return answer{id: id, err: fmt.Errorf("%w: too many conversation lookups in progress", directory.ErrUnavailable)}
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
	return answer{id: id, categories: categories, err: err}
}
