package intake

import (
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxRejectionBytes limits the queued rejections to about half a million.
	maxRejectionBytes = 64 << 20
	// rejectionDelay slows down publishers that limit their unacknowledged statuses, or retry at once.
	// It stays below the one-second request timeout of some clients.
	rejectionDelay = 700 * time.Millisecond
)

var errOverloaded = status.ErrOverloaded.Withf("too many statuses at the moment: publish again with the same id")

// rejecter replies to the statuses that admission turns away. It has its own goroutine and writes
// on Options.Submissions, so that the rejections of a flood delay no accepted status.
type rejecter struct {
	service      *Service
	queue        *queue
	pendingBytes atomic.Int64
}

// add queues the reply errOverloaded. If too many are queued, the publisher times out instead.
func (j *rejecter) add(t *ingest.Target, reply []byte, d delay) {
	if j.pendingBytes.Load() > maxRejectionBytes {
		j.service.counts.dropped.Add(1)
		d.end()
		return
	}
	p := &ingest.Published{Target: t, Reply: reply}
	j.pendingBytes.Add(int64(sizeOf(p)))
	j.queue.push(p, nil, d)
}

// run sends replies until the queue is closed.
func (j *rejecter) run() {
	out := inproc.NewWriter(j.service.opts.Submissions)
	response := errOverloaded.Response()
	for open := true; open; {
		<-j.queue.ready
		var c *chunk
		c, open = j.queue.pop()
		if c == nil {
			continue
		}
		pause.For(j.service.tasks.Closing(), time.Until(c.began.Add(rejectionDelay)))
		for i := range c.items {
			c.items[i].delay.end()
			p := c.items[i].published()
			j.pendingBytes.Add(-int64(sizeOf(p)))
			if reply := textenc.BorrowString(p.Reply); isAllowedReplySubject(reply) {
				j.service.counts.countRejection(errOverloaded)
				j.service.reportOverload(p)
				_ = out.Publish(reply, "", nil, response) // if this fails, the publisher times out
			} else {
				j.service.reject(p, errOverloaded)
			}
		}
		_ = out.Flush()
		c.recycle()
	}
}
