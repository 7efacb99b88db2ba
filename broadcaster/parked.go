package broadcaster

import (
	"context"
	"fmt"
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
	lines         map[status.ConversationID][]submission
	number, bytes int // of the statuses in all lines
	answers       chan answer
}

// answer is what the directory says of a conversation.
type answer struct {
	id         status.ConversationID
	categories []status.Category
	err        error
}

func newParked() *parked {
	return &parked{lines: map[status.ConversationID][]submission{}, answers: make(chan answer)}
}

// take processes a submission, or has it wait in its conversation's line.
func (b *Broadcaster) take(p *parked, m submission) {
	id, _, err := b.parse(m.Subject)
	line, waits := p.lines[id]
	switch {
	case err != nil || !waits && b.dir.Remembers(id):
		b.process(m, b.dir.Categories)
		return
	case p.number >= b.opts.QueueLength || p.bytes+m.size > b.opts.MaxPendingBytes/b.opts.Workers:
		b.refuse(m.Subject, m.Reply, status.ErrOverloaded.Withf("too many statuses are waiting for a directory lookup: publish again with the same id"))
		return
	}
	p.lines[id] = append(line, m)
	p.number++
	p.bytes += m.size
	if !waits {
		go func() { p.answers <- b.lookUp(id) }() // ends when the worker takes it, which it waits for
	}
}

// release takes the conversation's line.
func (p *parked) release(id status.ConversationID) []submission {
	line := p.lines[id]
	delete(p.lines, id)
	p.number -= len(line)
	for _, m := range line {
		p.bytes -= m.size
	}
	return line
}

// lookUp asks the directory when it is the conversation's turn.
func (b *Broadcaster) lookUp(id status.ConversationID) answer {
	ctx, cancel := context.WithTimeout(b.ctx, longestLookup)
	defer cancel()
	select {
	case b.lookups <- struct{}{}:
		defer func() { <-b.lookups }()
	case <-ctx.Done():
		return answer{id: id, err: fmt.Errorf("%w: too many conversation lookups in progress", directory.ErrUnavailable)}
	}
	categories, err := b.dir.Categories(ctx, id)
	return answer{id, categories, err}
}
