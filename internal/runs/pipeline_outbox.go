package runs

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

// outbox holds the statuses and replies whose order was decided under table.mu. Publishing can block,
// so they are published after that lock is released.
type outbox struct {
	unsent atomic.Int64 // including those that flush has taken

	flushMu sync.Mutex // held while messages are published; guards the fields below
	spare   []nats.Msg
	writer  *inproc.Writer
	header  natsproto.Header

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
	if err := o.publish(batch); err != nil {
		p.fail(err)
	}
	clear(batch)
	o.spare = batch[:0]
	o.unsent.Add(-int64(len(batch)))
}

// maxRepliesBytes keeps the replies to a batch within the smallest max_payload, even if all are errors.
const maxRepliesBytes = 32 << 10

// publish writes the messages together, with one for the replies to each batch. It returns an error if
// a status may be lost. Without a reply, a publisher retries.
func (o *outbox) publish(msgs []nats.Msg) (lost error) {
	replies := map[string][]byte{} // by the batch's inbox
	hasStatus := false
	for i := range msgs {
		m := &msgs[i]
		if inbox, index, isItem := ingest.ParseItemReply(m.Subject); isItem && len(replies[inbox]) < maxRepliesBytes {
			replies[inbox] = ingest.AppendReply(replies[inbox], index, m.Data)
			continue
		}
		o.header = natsproto.AppendFields(o.header[:0], m.Header)
		err := o.writer.Publish(m.Subject, m.Reply, o.header, m.Data)
		if m.Reply != "" {
			hasStatus = true
			lost = cmp.Or(lost, err)
		}
	}
	for inbox, data := range replies {
		_ = o.writer.Publish(inbox+"."+ingest.RepliesToken, "", nil, data)
	}
	err := o.writer.Flush()
	if hasStatus {
		return cmp.Or(lost, err)
	}
	return nil
}
