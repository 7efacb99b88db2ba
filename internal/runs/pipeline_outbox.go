package runs

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
)

// maxSpareBytes limits the buffers that are kept for the next use.
const maxSpareBytes = 512 << 10

// outbox holds the statuses and replies whose order was decided under table.mu. Publishing can block,
// so they are published after that lock is released.
type outbox struct {
	unsent atomic.Int64 // including those that flush has taken

	flushMu sync.Mutex // held while messages are published; guards the fields below
	spare   outgoingQueue
	writer  *inproc.Writer
	replies batchReplies

	queueMu sync.Mutex
	queue   outgoingQueue
}

// outgoing is a status, or a reply if it has no reply subject.
type outgoing struct {
	subject []byte
	reply   string
	header  natsproto.Header
	data    []byte
}

type outgoingQueue struct {
	messages []outgoing
	bytes    []byte // the messages point into it, or into an earlier array if it has grown
}

func (q *outgoingQueue) copy(b []byte) []byte {
	q.bytes = append(q.bytes, b...)
	return slices.Clip(q.bytes[len(q.bytes)-len(b):])
}

// emptied returns a queue with the buffers of q, unless they have grown large.
func (q outgoingQueue) emptied() outgoingQueue {
	if cap(q.bytes) > maxSpareBytes {
		return outgoingQueue{}
	}
	clear(q.messages)
	return outgoingQueue{messages: q.messages[:0], bytes: q.bytes[:0]}
}

// add copies the bytes of m.
func (o *outbox) add(m outgoing) {
	o.queueMu.Lock()
	defer o.queueMu.Unlock()
	q := &o.queue
	q.messages = append(q.messages, outgoing{subject: q.copy(m.subject), reply: m.reply, header: q.copy(m.header), data: q.copy(m.data)})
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
	taken := o.queue
	o.queue = o.spare
	o.queueMu.Unlock()
	if err := o.publish(taken.messages); err != nil {
		p.fail(err)
	}
	o.spare = taken.emptied()
	o.unsent.Add(-int64(len(taken.messages)))
}

// publish writes the messages together, with one for the replies to each batch. It returns an error if
// a status may be lost. Without a reply, a publisher retries.
func (o *outbox) publish(messages []outgoing) (lost error) {
	hasStatus := false
	for i := range messages {
		m := &messages[i]
		subject := textenc.BorrowString(m.subject)
		if o.replies.add(subject, m.data) {
			continue
		}
		err := o.writer.Publish(subject, m.reply, m.header, m.data)
		if m.reply != "" {
			hasStatus = true
			lost = cmp.Or(lost, err)
		}
	}
	o.replies.publish(o.writer)
	err := o.writer.Flush()
	if hasStatus {
		return cmp.Or(lost, err)
	}
	return nil
}

// maxRepliesBytes keeps the replies to a batch within the smallest max_payload, even if all are errors.
const maxRepliesBytes = 32 << 10

// batchReplies gathers the replies to the items of each batch. The zero value is ready for use.
type batchReplies struct {
	byBatch map[replysubject.Batch][]byte // the keys are borrowed until publish
	spare   [][]byte
}

// add reports whether it has taken the message, as the reply to an item.
func (b *batchReplies) add(subject string, reply []byte) bool {
	item, isItem := replysubject.ParseItem(subject)
	if !isItem {
		return false
	}
	replies := b.byBatch[item.Batch]
	if len(replies) >= maxRepliesBytes {
		return false
	}
	if last := len(b.spare) - 1; replies == nil && last >= 0 {
		replies = b.spare[last]
		b.spare = b.spare[:last]
	}
	if b.byBatch == nil {
		b.byBatch = map[replysubject.Batch][]byte{}
	}
	b.byBatch[item.Batch] = item.AppendReply(replies, reply)
	return true
}

func (b *batchReplies) publish(out *inproc.Writer) {
	for batch, replies := range b.byBatch {
		_ = out.Publish(batch.Replies(), "", nil, replies)
		if len(b.spare) < maxSpareBytes/maxRepliesBytes {
			b.spare = append(b.spare, replies[:0])
		}
	}
	clear(b.byBatch)
}
