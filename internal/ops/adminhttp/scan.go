package adminhttp

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/directget"
)

const (
	// maxScanned bounds the messages that one request examines. A filtered page may therefore be
	// short or empty and still have a cursor.
	maxScanned = 5000
	// scanBatch and scanBatchBytes bound one direct get.
	scanBatch      = 256
	scanBatchBytes = 256 << 10
	// fetchTimeout is how long a replica has to answer before the read is retried.
	fetchTimeout = 5 * time.Second
)

// message is one message of a stream.
type message struct {
	seq     uint64
	time    time.Time
	subject string
	header  nats.Header
	data    []byte
}

// scan reads the messages of a subject that were stored within a period.
type scan struct {
	conn            *nats.Conn
	stream, subject string
	period
	maxMessages int           // to examine
	cutoffs     cutoff.Lookup // nil unless the stream is STATUS
}

// period is an inclusive range of storage times. A zero bound is open.
type period struct{ since, until time.Time }

func (p period) startsAfter(t time.Time) bool { return t.Before(p.since) }
func (p period) endsBefore(t time.Time) bool  { return !p.until.IsZero() && t.After(p.until) }

// forward visits the messages after a sequence, oldest first. more is true if visit or
// s.maxMessages ended the scan. last is the sequence of the last accepted message, or after if
// there was none.
func (s scan) forward(ctx context.Context, after uint64, visit func(message) bool) (last uint64, more bool, err error) {
	scanned := 0
	for pending := true; pending; {
		q := s.batch(after + 1)
		if after == 0 && !s.since.IsZero() {
			q.Seq = 0
			q.StartTime = s.since
		}
		var batch []message
		if batch, pending, err = s.fetch(ctx, q); err != nil {
			return 0, false, err
		}
		for _, m := range batch {
			if s.endsBefore(m.time) {
				return after, false, nil
			}
			scanned++
			if scanned > s.maxMessages {
				return after, true, nil
			}
			if !s.startsAfter(m.time) {
				if accepted := visit(m); !accepted {
					return after, true, nil
				}
			}
			after = m.seq
		}
	}
	return after, false, nil
}

// backward visits the messages before a sequence, or all if it is 0, newest first. If visit or
// s.maxMessages ends the scan, next is the sequence to continue before; otherwise it is 0.
//
// Direct get reads only forward, so the scan reads windows of sequences. It halves a window
// that does not fit into a batch, and doubles the window after a half-empty batch.
func (s scan) backward(ctx context.Context, before uint64, visit func(message) bool) (next uint64, err error) {
	end := before - 1
	if before == 0 {
		if end, err = s.newest(ctx); err != nil {
			return 0, err
		}
	}
	scanned := 0
	for width := uint64(scanBatch); end > 0; {
		width = min(width, end)
		q := s.batch(end - width + 1)
		q.Batch = int(min(width, scanBatch))
		batch, pending, err := s.fetch(ctx, q)
		if err != nil {
			return 0, err
		}
		if pending && batch[len(batch)-1].seq < end {
			width = min(width/2, end-batch[len(batch)-1].seq)
			continue
		}
		batch = slices.DeleteFunc(batch, func(m message) bool { return m.seq > end })
		for _, m := range slices.Backward(batch) {
			if s.startsAfter(m.time) {
				return 0, nil
			}
			scanned++
			if scanned > s.maxMessages {
				return m.seq + 1, nil
			}
			if !s.endsBefore(m.time) {
				if accepted := visit(m); !accepted {
					return m.seq + 1, nil
				}
			}
		}
		end -= width
		if len(batch) < scanBatch/2 {
			width *= 2
		}
	}
	return 0, nil
}

// newest returns an upper bound for the sequences in the period, or 0 if there are no messages.
func (s scan) newest(ctx context.Context) (uint64, error) {
	if !s.until.IsZero() {
		switch later, _, err := s.fetch(ctx, directget.Request{NextFor: s.subject, StartTime: s.until.Add(1)}); {
		case err != nil:
			return 0, err
		case len(later) > 0:
			return later[0].seq - 1, nil
		}
	}
	last, _, err := s.fetch(ctx, directget.Request{LastFor: s.subject})
	if len(last) == 0 {
		return 0, err
	}
	return last[0].seq, nil
}

func (s scan) batch(from uint64) directget.Request {
	return directget.Request{Seq: from, NextFor: s.subject, Batch: scanBatch, MaxBytes: scanBatchBytes}
}

// fetch makes one direct get. pending is true if it returns messages and more follow them.
func (s scan) fetch(ctx context.Context, q directget.Request) (batch []message, pending bool, err error) {
	end, err := leader.RetryDuringElection(ctx, fetchTimeout, func(ctx context.Context) (directget.End, error) {
		batch = nil
		return directget.GetVisible(ctx, s.conn, s.stream, q, s.cutoffs.HidesStatus, func(m directget.Message) {
			batch = append(batch, message{m.Sequence, m.Time, m.Subject, m.Header.Map(), m.Data})
		})
	})
	if err != nil {
		return nil, false, fmt.Errorf("read %s: %w", s.stream, err)
	}
	return batch, end.Pending > 0 && len(batch) > 0, nil
}
