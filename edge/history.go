package edge

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// batchTimeout bounds one batch.
const batchTimeout = 10 * time.Second

// receiveHistory returns the micro handler of edge.<c>.history. Each request gets
// a goroutine of its own, so that neither another history nor a join waits for it.
func (s *Service) receiveHistory(stats *endpointStats) micro.HandlerFunc {
	return func(m micro.Request) {
		j := job{subject: m.Subject(), reply: m.Reply(), stats: stats, receivedAt: time.Now()}
		if !hasAllowedReplySubject(j) {
			return
		}
		var err error
		if j.request, err = parseRequest(j.subject); err == nil {
			err = s.startReplay(j, m.Data())
		}
		if err != nil {
			s.reject(j, toStatusError(err))
		}
	}
}

// ServeLocal takes a history request from this node's gateway without the two trips through
// nats-server, and reports whether it did. It does not block. deliver receives the reply's
// messages, batch by batch, and must not block either. An error is still published to reply.
func (s *Service) ServeLocal(subject, reply string, body []byte, deliver func([]*nats.Msg)) bool {
	r, err := parseRequest(subject)
	j := job{subject: subject, reply: reply, request: r, stats: s.stats[status.EdgeHistory+"-as"], receivedAt: time.Now(), deliverLocal: deliver}
	if err != nil || r.verb != status.EdgeHistory || r.user == "" || !hasAllowedReplySubject(j) {
		return false
	}
	if err := s.startReplay(j, bytes.Clone(body)); err != nil {
		s.reject(j, toStatusError(err))
	}
	return true
}

func (s *Service) startReplay(j job, body []byte) error {
	r := j.request
	if !s.tasks.Enter() {
		return status.ErrUnavailable.Withf("the edge is stopping: try again")
	}
	if err := s.replays.admit(r.user); err != nil {
		s.tasks.Leave()
		return err
	}
	go func() { // ends with the answer, at the latest after MaxAge
		defer s.tasks.Leave()
		s.replay(j, r, body)
	}()
	return nil
}

// replay answers one request and gives its place back before the last message:
// who has that may ask again at once.
func (s *Service) replay(j job, r request, body []byte) {
	a := historyReply{service: s, job: j, request: r, lastReadyAt: j.receivedAt}
	err := a.sendStatuses(body)
	s.replays.finish(r.user)
	if err != nil {
		a.flush()
		refusal := toStatusError(err)
		if refusal.Retryable() {
			s.opts.Logger.Warn("edge: history request failed", "subject", j.subject, "error", err)
		}
		s.reject(j, refusal)
		return
	}
	j.stats.record(time.Since(j.receivedAt), nil)
	a.sendEnd()
}

// answering is the answer to one request for the history.
type historyReply struct {
	service *Service
	job     job
	request request

	unsent           []*nats.Msg // see emit
	flow             *flow       // nil for operators, who are not paced
	remaining        int         // statuses that may still be sent
	sentBytes        int         // sent so far
	count            int
	nextAfter        uint64
	epoch            string // of nextAfter
	truncated        uint64
	pendingTruncated uint64 // as truncated, until a status has told it
	more             bool
	hasReadBatch     bool      // at least one batch
	hasSlot          bool      // it has a place to read
	lastReadyAt      time.Time // when the gateway asked, or last told that there is room
}

// parts sends everything but the last message. A panic in what it calls ends this
// request only.
func (a *historyReply) sendStatuses(body []byte) (err error) {
	s, j := a.service, a.job
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("edge: panic in history handler", "subject", j.subject, "panic", p, "stack", string(debug.Stack()))
			err = errors.New("panic")
		}
	}()
	ctx, cancel := context.WithDeadline(s.tasks.Context(), j.receivedAt.Add(s.opts.History.MaxAge))
	defer cancel()
	req, err := parseHistoryRequest(body, s.opts.History.MaxStatuses)
	if err != nil {
		return err
	}
	if err := a.acquireSlot(ctx); err != nil {
		return err
	}
	defer a.releaseSlot()
	return a.sendBatches(ctx, req)
}

// take waits for a place to read; give it back with give.
func (a *historyReply) acquireSlot(ctx context.Context) error {
	err := a.service.replays.acquireSlot(ctx, a.request.user, a.service.tasks.Closing())
	a.hasSlot = err == nil
	return err
}

// give gives the place back, if there is one.
func (a *historyReply) releaseSlot() {
	if a.hasSlot {
		a.hasSlot = false
		a.service.replays.releaseSlot(a.request.user)
	}
}

// stream is parts once there is a place to read, and until ctx ends.
func (a *historyReply) sendBatches(ctx context.Context, req historyRequest) error {
	if a.request.user != "" {
		fl, closeFlow := a.service.flows.open(a.request.conversation)
		defer closeFlow()
		a.flow = fl
	}
	a.remaining = req.limit
	replay := a.service.deps.History.Replay(req.query(a.request.conversation))
	if req.last > 0 {
		if err := a.seek(ctx, replay); err != nil {
			return err
		}
	}
	for {
		// Access may end while the answer is under way.
		fenceCount, err := a.service.checkAccess(ctx, a.request)
		if err != nil {
			return err
		}
		// A client that catches up reads its first batch before its turn, so that many of them
		// can share requests to the stream. The reader's connections bound the load.
		var b history.Batch
		prefetch := !a.hasReadBatch && req.after > 0 && req.last == 0
		if prefetch {
			if b, err = a.next(ctx, replay); err != nil {
				return err
			}
		}
		sent := 0
		err = a.service.replays.runBatch(ctx, a.request.user, func() (bytes int, more bool, err error) {
			if !prefetch {
				if b, err = a.next(ctx, replay); err != nil {
					return 0, false, err
				}
			}
			if err := a.service.recheckAccess(ctx, a.request, fenceCount); err != nil {
				return 0, false, err
			}
			before := a.sentBytes
			a.hasReadBatch, sent = true, len(b.Messages)
			if a.more = a.sendBatch(b) || !b.Done; a.more {
				a.flush()
			}
			return a.sentBytes - before, a.more, nil
		})
		if a.hasReadBatch && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			a.more = true // it has become too old
			return nil
		}
		if err != nil || !a.more || !a.canContinue(ctx) {
			return err
		}
		switch {
		case sent == 0: // there is nothing to pace, and nobody to ask
			if a.flow != nil && time.Since(a.lastReadyAt) > a.service.opts.History.FlowTimeout {
				return nil // soon nobody would wait for it any more
			}
		case a.flow != nil && !a.waitForClient(ctx):
			return nil
		}
	}
}

// seek finds where the last statuses begin, one batch in each turn.
func (a *historyReply) seek(ctx context.Context, replay *history.Replay) error {
	if _, err := a.service.checkAccess(ctx, a.request); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.service.opts.History.FlowTimeout) // nothing is sent meanwhile
	defer cancel()
	for done := false; !done; {
		err := a.service.replays.runBatch(ctx, a.request.user, func() (bytes int, more bool, err error) {
			done, err = replay.Seek(ctx)
			return 0, !done, readError(err)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keepPlace is how long an answer keeps its place while the browser has no room.
const slotHoldTime = 250 * time.Millisecond

// mayGoOn returns true when there is room for the next batch, and a place to read it.
// Who reads slowly gives its place back meanwhile, and holds up nobody.
func (a *historyReply) waitForClient(ctx context.Context) bool {
	s, timeout := a.service, a.service.opts.History.FlowTimeout
	if a.flow.wait(ctx, min(slotHoldTime, timeout), s.tasks.Closing()) {
		a.lastReadyAt = time.Now()
		return true
	}
	a.releaseSlot()
	if !a.flow.wait(ctx, timeout-slotHoldTime, s.tasks.Closing()) {
		return false
	}
	a.lastReadyAt = time.Now()
	return a.acquireSlot(ctx) == nil
}

func (a *historyReply) next(ctx context.Context, replay *history.Replay) (history.Batch, error) {
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	b, err := replay.Next(ctx, min(a.remaining, history.MaxBatch))
	return b, readError(err)
}

// readError translates an error of a replay for the client. It is nil for nil.
func readError(err error) error {
	if errors.Is(err, history.ErrEpochMismatch) {
		return status.ErrAheadOfStream.Withf("the position is from another epoch, so the server's data was reset: discard all positions and start over")
	}
	if errors.Is(err, history.ErrAheadOfStream) {
		return status.ErrAheadOfStream.Withf("the position is above the stream's last sequence, so its data was reset: discard all positions and start over")
	}
	if err != nil {
		return fmt.Errorf("history: %w", err)
	}
	return nil
}

// goesOn is true while no bound has been reached.
func (a *historyReply) canContinue(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-a.service.tasks.Closing():
		return false
	default:
		return a.withinLimits()
	}
}

// hasRoom is true while neither the limit nor the bound in bytes is reached.
func (a *historyReply) withinLimits() bool {
	return a.remaining > 0 && a.sentBytes < a.service.opts.History.MaxBytes
}

// send sends the batch. It is true when not all of it fitted.
func (a *historyReply) sendBatch(b history.Batch) (incomplete bool) {
	a.epoch = b.Epoch
	if b.Truncated > 0 {
		a.truncated, a.pendingTruncated = b.Truncated, b.Truncated
	}
	for i, m := range b.Messages {
		msg := a.statusMessage(m)
		if a.pendingTruncated > 0 {
			msg.Header.Set(status.HeaderTruncated, strconv.FormatUint(a.pendingTruncated, 10))
			a.pendingTruncated = 0
		}
		size := msg.Size()
		if a.count > 0 && a.sentBytes+size > a.service.opts.History.MaxBytes {
			a.sentBytes = a.service.opts.History.MaxBytes
			return true
		}
		a.sentBytes += size
		a.remaining--
		a.count++
		a.nextAfter = m.Sequence
		if a.flow != nil && i == len(b.Messages)-1 && !b.Done && a.withinLimits() {
			msg.Reply = a.flow.subject
		}
		a.emit(msg)
	}
	a.nextAfter = b.UpTo
	return false
}

// part is the message for one status. It takes m's header.
func (a *historyReply) statusMessage(m history.Message) *nats.Msg {
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header.Set(status.HeaderSequence, strconv.FormatUint(m.Sequence, 10))
	m.Header.Set(status.HeaderSubject, m.Subject)
	m.Header.Set(status.HeaderTimeStamp, m.Time.Format(time.RFC3339Nano))
	return &nats.Msg{Subject: a.job.reply, Header: m.Header, Data: m.Data}
}

// end sends the last message. Its payload is empty: by that nats-core's
// requestMany knows it.
func (a *historyReply) sendEnd() {
	last := &nats.Msg{Subject: a.job.reply, Header: nats.Header{
		"Status":               {"204"},
		"Description":          {"EOB"},
		status.HeaderCount:     {strconv.Itoa(a.count)},
		status.HeaderNextAfter: {strconv.FormatUint(a.nextAfter, 10)},
		status.HeaderEpoch:     {a.epoch},
	}}
	if a.more {
		last.Header.Set(status.HeaderMore, "true")
	}
	if a.truncated > 0 {
		last.Header.Set(status.HeaderTruncated, strconv.FormatUint(a.truncated, 10))
	}
	a.emit(last)
	a.flush()
}

// emit publishes a message of the reply, or for a local request keeps it until flush.
func (a *historyReply) emit(m *nats.Msg) {
	if a.job.deliverLocal == nil {
		a.service.send(a.job, m)
		return
	}
	a.unsent = append(a.unsent, m)
}

func (a *historyReply) flush() {
	if len(a.unsent) > 0 {
		a.job.deliverLocal(a.unsent)
		a.unsent = nil
	}
}
