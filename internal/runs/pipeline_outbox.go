package runs

import (
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// outbox holds the statuses and replies whose order was decided under table.mu. Publishing can block,
// so they are published after that lock is released.
type outbox struct {
	unsent atomic.Int64 // including those that flush has taken

	flushMu sync.Mutex // held while messages are published; guards spare
	spare   []nats.Msg

	queueMu sync.Mutex
	queue   []nats.Msg
}

func (o *outbox) add(m nats.Msg) {
	o.queueMu.Lock()
	defer o.queueMu.Unlock()
	o.queue = append(o.queue, m)
	o.unsent.Add(1)
}

// flush returns when every message that was added before is published. Whoever adds one must call it
// after releasing table.mu.
func (p *pipeline) flush() {
	o := &p.outbox
	if o.unsent.Load() == 0 {
		return
	}
	o.flushMu.Lock()
	defer o.flushMu.Unlock()
	o.queueMu.Lock()
	batch := o.queue
	o.queue = o.spare
	o.queueMu.Unlock()
	for i := range batch {
		m := &batch[i]
		if err := p.store.Publish(m); err != nil && m.Reply != "" { // without a reply, the publisher retries
			p.fail(err)
		}
	}
	clear(batch)
	o.spare = batch[:0]
	o.unsent.Add(-int64(len(batch)))
}
