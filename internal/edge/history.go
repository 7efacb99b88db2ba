package edge

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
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

// ServeLocal serves a history request, or the get of a run, from this node's gateway in process.
// That saves two trips through nats-server, which would also close the gateway's connection if
// many large replies waited for it. It reports whether it accepted the request, and does not
// block. deliver receives the reply's messages in batches, and must not block either. An error
// may still be published to reply.
func (s *Service) ServeLocal(subject, reply string, body []byte, deliver func([]*nats.Msg)) bool {
	r, err := parseRequest(subject)
	j := job{subject: subject, reply: reply, request: r, stats: s.stats[status.EdgeHistory+"-as"], receivedAt: time.Now(), deliverLocal: deliver}
	switch {
	case err != nil || r.user == "" || !hasAllowedReplySubject(j):
		return false
	case r.verb == status.EdgeHistory:
		err = s.startReplay(j, bytes.Clone(body))
	case r.verb == status.EdgeRun && s.deps.Runs != nil && isRunGet(body):
		j.handle = s.handleRun
		j.stats = s.stats[status.EdgeRun+"-as"]
		err = s.enqueue(j, bytes.Clone(body), nil) // only writes need the token
	default:
		return false
	}
	if err != nil {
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

	from             streampos.Position // see heldPosition
	unsent           []*nats.Msg        // see emit
	flow             *flow              // nil for operators, who have no flow control
	remaining        int                // statuses that may still be sent
	sentBytes        int
	count            int
	nextAfter        uint64
	epoch            string // epoch of nextAfter
	keptEpoch        string // the request's, if the client takes no other
	truncated        uint64
	pendingTruncated uint64 // copy of truncated, cleared once sent in a status header
	more             bool
	hasOlder         bool // "last" left out older statuses
	hasReadBatch     bool
	hasSlot          bool      // holds a read slot
	lastReadyAt      time.Time // time of the request or of the gateway's last ready signal
}

// sendStatuses sends every message of the reply except the last. A panic fails only this
// request.
func (r *historyReply) sendStatuses(body []byte) (err error) {
	s := r.service
	j := r.job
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
	if err := r.acquireSlot(ctx); err != nil {
		return err
	}
	defer r.releaseSlot()
	return r.sendBatches(ctx, req)
}

// acquireSlot waits for a read slot, which must be returned with releaseSlot.
func (r *historyReply) acquireSlot(ctx context.Context) error {
	err := r.service.replays.acquireSlot(ctx, r.request.user, r.service.tasks.Closing())
	r.hasSlot = err == nil
	return err
}

// releaseSlot releases the read slot if one is held.
func (r *historyReply) releaseSlot() {
	if r.hasSlot {
		r.hasSlot = false
		r.service.replays.releaseSlot(r.request.user)
	}
}

// sendBatches reads and sends batches until the reply is complete, a limit is reached or ctx
// ends. The caller must hold a read slot.
func (r *historyReply) sendBatches(ctx context.Context, req historyRequest) error {
	if r.request.user != "" {
		fl, closeFlow := r.service.flows.open(r.request.conversation)
		defer closeFlow()
		r.flow = fl
	}
	r.remaining = req.limit
	query := req.query(r.request.conversation)
	if err := r.service.narrowQuery(ctx, r.request, &query); err != nil {
		return err
	}
	r.from = heldPosition(query)
	if req.keepsEpoch {
		r.keptEpoch = req.epoch
	}
	replay := r.service.deps.History.Replay(query)
	if req.last > 0 {
		if err := r.seek(ctx, replay); err != nil {
			return err
		}
		r.hasOlder = replay.HasOlder()
	}
	for {
		// The user may lose access while the reply is being sent.
		fenceCount, err := r.service.checkAccess(ctx, r.request)
		if err != nil {
			return err
		}
		// A client that is catching up reads its first batch before it enters the fair queue,
		// so that many such clients can share requests to the stream. The number of reader
		// connections limits the load.
		var b history.Batch
		prefetch := !r.hasReadBatch && req.after > 0 && req.last == 0
		if prefetch {
			if b, err = r.next(ctx, replay); err != nil {
				return err
			}
		}
		sent := 0
		err = r.service.replays.runBatch(ctx, r.request.user, func() (bytes int, more bool, err error) {
			if !prefetch {
				if b, err = r.next(ctx, replay); err != nil {
					return 0, false, err
				}
			}
			if err := r.service.recheckAccess(ctx, r.request, fenceCount); err != nil {
				return 0, false, err
			}
			before := r.sentBytes
			r.hasReadBatch = true
			sent = len(b.Messages)
			r.more = r.sendBatch(b) || !b.Done
			if r.more {
				r.flush()
			}
			return r.sentBytes - before, r.more, nil
		})
		if r.hasReadBatch && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			r.more = true // the reply has reached MaxAge
			return nil
		}
		if err != nil || !r.more || !r.canContinue(ctx) {
			return err
		}
		switch {
		case sent == 0: // no message was sent that could carry a flow request
			if r.flow != nil && time.Since(r.lastReadyAt) > r.service.opts.History.FlowTimeout {
				return nil // the gateway is about to stop waiting
			}
		case r.flow != nil && !r.waitForClient(ctx):
			return nil
		}
	}
}

// seek finds the start of the last N statuses, scanning one batch each time the fair queue
// selects the user.
func (r *historyReply) seek(ctx context.Context, replay *history.Replay) error {
	if _, err := r.service.checkAccess(ctx, r.request); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.service.opts.History.FlowTimeout) // the client receives nothing during the scan
	defer cancel()
	for done := false; !done; {
		err := r.service.replays.runBatch(ctx, r.request.user, func() (bytes int, more bool, err error) {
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
func (r *historyReply) waitForClient(ctx context.Context) bool {
	s := r.service
	timeout := r.service.opts.History.FlowTimeout
	if r.flow.wait(ctx, min(slotHoldTime, timeout), s.tasks.Closing()) {
		r.lastReadyAt = time.Now()
		return true
	}
	r.releaseSlot()
	if !r.flow.wait(ctx, timeout-slotHoldTime, s.tasks.Closing()) {
		return false
	}
	r.lastReadyAt = time.Now()
	return r.acquireSlot(ctx) == nil
}

func (r *historyReply) next(ctx context.Context, replay *history.Replay) (history.Batch, error) {
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	b, err := replay.Next(ctx, min(r.remaining, history.MaxBatch))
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
func (r *historyReply) canContinue(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-r.service.tasks.Closing():
		return false
	default:
		return r.withinLimits()
	}
}

// withinLimits reports whether the reply is below both its status limit and its byte limit.
func (r *historyReply) withinLimits() bool {
	return r.remaining > 0 && r.sentBytes < r.service.opts.History.MaxBytes
}

// sendBatch sends the batch. It reports whether the byte limit cut it short.
func (r *historyReply) sendBatch(b history.Batch) (incomplete bool) {
	r.epoch = cmp.Or(r.keptEpoch, b.Epoch)
	if r.from.Epoch != "" {
		r.from.Epoch = b.Epoch // the replay has accepted it
	}
	if b.Truncated > 0 {
		r.truncated = b.Truncated
		r.pendingTruncated = b.Truncated
	}
	for i, m := range b.Messages {
		msg := r.statusMessage(m)
		if r.count == 0 { // lets the client continue a reply that breaks off
			msg.Header.Set(status.HeaderEpoch, r.epoch)
			r.reportOlder(msg.Header)
			r.reportDeletion(msg.Header)
		}
		if r.pendingTruncated > 0 {
			msg.Header.Set(status.HeaderTruncated, strconv.FormatUint(r.pendingTruncated, 10))
			r.pendingTruncated = 0
		}
		size := msg.Size()
		if r.count > 0 && r.sentBytes+size > r.service.opts.History.MaxBytes {
			r.sentBytes = r.service.opts.History.MaxBytes
			return true
		}
		r.sentBytes += size
		r.remaining--
		r.count++
		r.nextAfter = m.Sequence
		if r.flow != nil && i == len(b.Messages)-1 && !b.Done && r.withinLimits() {
			msg.Reply = r.flow.subject
		}
		r.emit(msg)
	}
	r.nextAfter = b.UpTo
	return false
}

// statusMessage builds the reply message for one status.
func (r *historyReply) statusMessage(m history.Message) *nats.Msg {
	h := nats.Header{
		status.HeaderSequence:  {strconv.FormatUint(m.Sequence, 10)},
		status.HeaderSubject:   {m.Subject},
		status.HeaderTimeStamp: {m.Time.Format(time.RFC3339Nano)},
	}
	for name, value := range m.Header.All() {
		if string(name) != runscope.HeaderParent && string(name) != runop.HeaderTextPosition {
			h.Add(string(name), string(value))
		}
	}
	return &nats.Msg{Subject: r.job.reply, Header: h, Data: m.Data}
}

// sendEnd sends the last message. Its payload is empty, which is how requestMany in nats-core
// detects the end.
func (r *historyReply) sendEnd() {
	last := &nats.Msg{Subject: r.job.reply, Header: nats.Header{
		"Status":               {"204"},
		"Description":          {"EOB"},
		status.HeaderCount:     {strconv.Itoa(r.count)},
		status.HeaderNextAfter: {strconv.FormatUint(r.nextAfter, 10)},
		status.HeaderEpoch:     {r.epoch},
	}}
	if r.more {
		last.Header.Set(status.HeaderMore, "true")
	}
	if r.truncated > 0 {
		last.Header.Set(status.HeaderTruncated, strconv.FormatUint(r.truncated, 10))
	}
	r.reportOlder(last.Header)
	r.reportDeletion(last.Header)
	r.emit(last)
	r.flush()
}

func (r *historyReply) reportOlder(h nats.Header) {
	if r.hasOlder {
		h.Set(status.HeaderOlder, "true")
	}
}

// reportDeletion adds status.HeaderDeleted if the client may have statuses that were deleted.
func (r *historyReply) reportDeletion(h nats.Header) {
	if upTo := r.service.deps.lastDeletion(r.request.conversation).MissedAt(r.from, r.service.deps.History.Starts()); upTo > 0 {
		h.Set(status.HeaderDeleted, strconv.FormatUint(upTo, 10))
	}
}

// emit publishes a message of the reply. For a local request it buffers the message until
// flush.
func (r *historyReply) emit(m *nats.Msg) {
	if r.job.deliverLocal == nil {
		r.service.send(r.job, m)
		return
	}
	r.unsent = append(r.unsent, m)
}

func (r *historyReply) flush() {
	if len(r.unsent) > 0 {
		r.job.deliverLocal(r.unsent)
		r.unsent = nil
	}
}
