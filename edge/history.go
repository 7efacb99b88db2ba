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

// batchTimeout limits the time to read one batch.
const batchTimeout = 10 * time.Second

// receiveHistory returns the micro handler of edge.<c>.history. Each request gets its own
// goroutine, so that it does not delay other history or join requests.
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

// ServeLocal serves a history request from this node's gateway in process, which saves two
// trips through nats-server. It reports whether it accepted the request, and does not block.
// deliver receives the reply's messages in batches, and must not block either. An error is
// still published to reply.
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
	go func() { // runs for at most MaxAge
		defer s.tasks.Leave()
		s.replay(j, r, body)
	}()
	return nil
}

// replay serves one history request. It releases the request's slot before sending the last
// message, so that the client can send another request immediately.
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

// historyReply is the state of the reply to one history request.
type historyReply struct {
	service *Service
	job     job
	request request

	unsent           []*nats.Msg // see emit
	flow             *flow       // nil for operators, who have no flow control
	remaining        int         // statuses that may still be sent
	sentBytes        int
	count            int
	nextAfter        uint64
	epoch            string // epoch of nextAfter
	truncated        uint64
	pendingTruncated uint64 // copy of truncated, cleared once sent in a status header
	more             bool
	hasReadBatch     bool
	hasSlot          bool      // holds a read slot
	lastReadyAt      time.Time // time of the request or of the gateway's last ready signal
}

// sendStatuses sends every message of the reply except the last. A panic fails only this
// request.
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

// acquireSlot waits for a read slot, which must be returned with releaseSlot.
func (a *historyReply) acquireSlot(ctx context.Context) error {
	err := a.service.replays.acquireSlot(ctx, a.request.user, a.service.tasks.Closing())
	a.hasSlot = err == nil
	return err
}

// releaseSlot releases the read slot if one is held.
func (a *historyReply) releaseSlot() {
	if a.hasSlot {
		a.hasSlot = false
		a.service.replays.releaseSlot(a.request.user)
	}
}

// sendBatches reads and sends batches until the reply is complete, a limit is reached or ctx
// ends. The caller must hold a read slot.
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
		// The user may lose access while the reply is being sent.
		fenceCount, err := a.service.checkAccess(ctx, a.request)
		if err != nil {
			return err
		}
		// A client that is catching up reads its first batch before it enters the fair queue,
		// so that many such clients can share requests to the stream. The number of reader
		// connections limits the load.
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
			a.more = true // the reply has reached MaxAge
			return nil
		}
		if err != nil || !a.more || !a.canContinue(ctx) {
			return err
		}
		switch {
		case sent == 0: // no message was sent that could carry a flow request
			if a.flow != nil && time.Since(a.lastReadyAt) > a.service.opts.History.FlowTimeout {
				return nil // the gateway is about to stop waiting
			}
		case a.flow != nil && !a.waitForClient(ctx):
			return nil
		}
	}
}

// seek finds the start of the last N statuses, scanning one batch each time the fair queue
// selects the user.
func (a *historyReply) seek(ctx context.Context, replay *history.Replay) error {
	if _, err := a.service.checkAccess(ctx, a.request); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.service.opts.History.FlowTimeout) // the client receives nothing during the scan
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

// slotHoldTime is how long a reply keeps its read slot while the client is not ready for more.
const slotHoldTime = 250 * time.Millisecond

// waitForClient returns true once the client is ready for the next batch and a read slot is
// held. The slot is released while waiting for a slow client, so that it does not block other
// requests.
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

// readError converts a replay error to an error for the client. It returns nil if err is nil.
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

// canContinue reports whether the reply is within its limits and has not been canceled.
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

// withinLimits reports whether the reply is below both its status limit and its byte limit.
func (a *historyReply) withinLimits() bool {
	return a.remaining > 0 && a.sentBytes < a.service.opts.History.MaxBytes
}

// sendBatch sends the batch. It reports whether the byte limit cut it short.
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

// statusMessage builds the reply message for one status. It reuses and modifies m's header.
func (a *historyReply) statusMessage(m history.Message) *nats.Msg {
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header.Set(status.HeaderSequence, strconv.FormatUint(m.Sequence, 10))
	m.Header.Set(status.HeaderSubject, m.Subject)
	m.Header.Set(status.HeaderTimeStamp, m.Time.Format(time.RFC3339Nano))
	return &nats.Msg{Subject: a.job.reply, Header: m.Header, Data: m.Data}
}

// sendEnd sends the last message. Its payload is empty, which is how requestMany in nats-core
// detects the end.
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

// emit publishes a message of the reply. For a local request it buffers the message until
// flush.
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
