package intake

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxKeptReplyBytes limits the buffer that the committer keeps for the next replies.
	maxKeptReplyBytes = 256 << 10
	// commitPause lets more replies share a sync at thousands of statuses a second, unless that lowers the rate.
	commitPause = 4 * time.Millisecond
)

// uncommittedError names only the kind of failure, because the whole error has paths.
func uncommittedError(err error) *status.Error {
	cause := "no reply"
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		cause = errno.Error()
	}
	return status.ErrUnavailable.Withf("the status may not be stored, because it could not be synced to disk (%s): publish again with the same id", cause)
}

// committer sends acknowledgements after Options.Commit. Those that arrive during one call share the next. It
// is safe for concurrent use.
type committer struct {
	service *Service
	bytes   *atomic.Int64 // counts the replies
	ready   chan struct{}
	unsent  atomic.Int64 // including those that run has taken

	mu      sync.Mutex // guards waiting
	waiting replyList
}

// replyList holds reply subjects and their replies in one buffer.
type replyList struct {
	bytes []byte
	ends  []replyEnds
}

type replyEnds struct{ subject, reply int }

func (l *replyList) all(yield func(subject string, reply []byte) bool) {
	start := 0
	for _, end := range l.ends {
		if !yield(textenc.BorrowString(l.bytes[start:end.subject]), l.bytes[end.subject:end.reply]) {
			return
		}
		start = end.reply
	}
}

func (l *replyList) emptied() replyList {
	if cap(l.bytes) > maxKeptReplyBytes {
		return replyList{}
	}
	return replyList{bytes: l.bytes[:0], ends: l.ends[:0]}
}

func newCommitter(s *Service, bytes *atomic.Int64) *committer {
	return &committer{service: s, bytes: bytes, ready: make(chan struct{}, 1)}
}

// add copies an acknowledgement, which is sent after the next call of wake.
func (c *committer) add(subject, reply []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.waiting
	l.bytes = append(l.bytes, subject...)
	l.bytes = append(l.bytes, reply...)
	l.ends = append(l.ends, replyEnds{subject: len(l.bytes) - len(reply), reply: len(l.bytes)})
	c.unsent.Add(1)
	c.bytes.Add(int64(len(subject) + len(reply)))
}

func (c *committer) wake() {
	if c.pending() > 0 {
		pause.Wake(c.ready)
	}
}

func (c *committer) pending() int { return int(c.unsent.Load()) }

// run returns when ctx ends.
func (c *committer) run(ctx context.Context) {
	out := inproc.NewWriter(c.service.nc)
	commit := c.service.opts.Commit
	var taken replyList
	var linger flow.Linger
	for {
		select {
		case <-c.ready:
		case <-ctx.Done():
			return
		}
		c.mu.Lock()
		taken, c.waiting = c.waiting, taken.emptied()
		c.mu.Unlock()
		if commit == nil || len(taken.ends) == 0 {
			c.send(out, &taken, nil)
			continue
		}
		c.send(out, &taken, commit(ctx))
		if linger.After(len(taken.ends), time.Now()) {
			time.Sleep(commitPause)
		}
	}
}

// send replaces the acknowledgements with an error if their commit has failed.
func (c *committer) send(out *inproc.Writer, replies *replyList, commitErr error) {
	var refusal []byte
	if commitErr != nil {
		c.service.opts.Logger.Warn("failed to sync statuses to disk", "error", commitErr)
		refusal = uncommittedError(commitErr).Response()
	}
	for subject, reply := range replies.all {
		if refusal != nil {
			reply = refusal
		}
		if !c.service.acks.deliver(subject, reply) {
			_ = out.Publish(subject, "", nil, reply) // if this fails, the publisher retries
		}
	}
	_ = out.Flush()
	c.bytes.Add(-int64(len(replies.bytes)))
	c.unsent.Add(-int64(len(replies.ends)))
}
