package runs

import (
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

const (
	// settleTime lets the last writes of another node's owner arrive.
	settleTime = 250 * time.Millisecond
	// maxForwardedBytes limits the statuses that wait for the owner, each counted with statusOverhead.
	maxForwardedBytes = 32 << 20
	// Those without a reply subject cannot be retried, and are kept up to these limits. At twice
	// as much, when even rejecting is too slow, nats.go drops messages and reports that.
	maxQueuedStatuses = nats.DefaultSubPendingMsgsLimit
	maxQueuedBytes    = nats.DefaultSubPendingBytesLimit
)

var errOverloaded = status.ErrOverloaded.Withf("too many statuses of runs at the moment: publish again with the same id")

// forwarded receives what other nodes send to an owner.
type forwarded struct {
	*owner
	service *Service

	mu               sync.Mutex // guards the fields below; held while a status is submitted
	valid            ingest.Status
	bursts           failedBursts
	overloadLoggedAt time.Time
}

// announce tells the other nodes about the new owner, before its recovery.
func (f *forwarded) announce() error {
	reset := func(m *nats.Msg) {
		f.resign()
		_ = m.Respond(nil)
	}
	err := errors.Join(
		f.deps.State.Publish(electedSubject, nil),
		f.subscribe(f.deps.State, lostSubject, f.handleLost),
		f.subscribe(f.deps.State, resetSubject, reset),
		f.subscribe(f.deps.Ingest, BatchSubject, f.handleBatch),
		f.subscribe(f.deps.Ingest, StatusSubject, f.handleStatus), // last, because Deps.HasOwner goes by it
	)
	if err == nil {
		pause.For(f.ctx.Done(), settleTime)
	}
	return err
}

// handleRequest executes another node's request.
func (f *forwarded) handleRequest(m *nats.Msg) {
	if !f.isLeader() { // a successor gets it too, or aborts it when it is elected
		return
	}
	f.service.spawn(func(data []byte) { _ = m.Respond(data) }, func() ([]byte, *status.Error) {
		var c call
		if err := json.Unmarshal(m.Data, &c); err != nil {
			return nil, errUnavailable
		}
		if c.Request.Op == runop.End && !c.TakesCount {
			c.Request.SentBytes = new(0)
		}
		return f.service.executeLocally(f.service.tasks.Context(), c)
	})
}

func (f *forwarded) handleLost(m *nats.Msg) {
	if f.service.owner.Load() == f.owner {
		var lost ingest.Status
		lost.SetValidated(status.ConversationID(m.Header.Get(headerSubject)), "", m.Data)
		f.service.Lost(&lost, errUnavailable)
	}
}

// handleStatus handles a status forwarded by another node.
func (f *forwarded) handleStatus(m *nats.Msg) {
	defer f.pipeline.flush()
	f.submit(m.Sub, natsproto.AppendFields(nil, m.Header), m.Data)
}

func (f *forwarded) handleBatch(m *nats.Msg) {
	defer f.pipeline.flush()
	for header, data := range unpack(m.Data) {
		f.submit(m.Sub, header, data)
	}
}

// submit handles a status from the subscription queue.
func (f *forwarded) submit(queue *nats.Subscription, header natsproto.Header, data []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	valid := &f.valid
	if !setForwarded(valid, header, data) || !f.isLeader() { // the new owner receives it too
		return
	}
	verdict := f.decide(queue, valid)
	switch statusErr := verdict.Refusal(); {
	case statusErr != nil:
		f.bursts.fail(string(valid.Reply), statusErr)
		f.service.Lost(valid, statusErr)
		f.pipeline.reject(valid.Conversation, &pendingStatus{Delta: text.Delta{Category: valid.Category}, reply: valid.Reply}, statusErr)
	case verdict == ingest.Ordinary:
		f.service.passthrough.storeOutside(valid, replysubject.Outside{Publisher: string(valid.Reply)})
	}
}

func (f *forwarded) decide(queue *nats.Subscription, valid *ingest.Status) ingest.Verdict {
	f.bursts.dropExpired()
	if statusErr := f.bursts.failure(textenc.BorrowString(valid.Reply)); statusErr != nil {
		return ingest.Rejected(statusErr)
	}
	if f.service.owner.Load() != f.owner || f.ctx.Err() != nil {
		return f.service.submitWithoutOwner(valid)
	}
	if statusErr := f.shed(queue, valid); statusErr != nil {
		return ingest.Rejected(statusErr)
	}
	return f.acceptor.submit(valid)
}

// shed returns an error for a forwarded status if too many wait behind it.
func (f *forwarded) shed(queue *nats.Subscription, valid *ingest.Status) *status.Error {
	count, bytes, _ := queue.Pending() // negative once it is closed
	if bytes+count*statusOverhead <= maxForwardedBytes {
		return nil
	}
	canBeRetried := len(valid.Reply) > 0
	if !canBeRetried && count <= maxQueuedStatuses && bytes <= maxQueuedBytes {
		return nil
	}
	if time.Since(f.overloadLoggedAt) > logInterval {
		f.overloadLoggedAt = time.Now()
		f.deps.Logger.Warn("statuses of runs arrive from other nodes faster than they are stored; rejecting some",
			"conversation", string(valid.Conversation))
	}
	f.table.recordRejectedAsHeartbeat(valid.Conversation, valid.Run)
	return errOverloaded
}

// failedBursts extends the rejection of a status to the rest of its HTTP request, which the
// other node has already sent.
type failedBursts struct {
	failures map[string]*status.Error
	last     time.Time
}

func (b *failedBursts) dropExpired() {
	if b.failures != nil && time.Since(b.last) > ackTimeout {
		b.failures = nil
	}
}

// failure returns the error with which an earlier status of the same burst was rejected, or nil.
func (b *failedBursts) failure(reply string) *status.Error {
	if b.failures == nil {
		return nil
	}
	return b.failures[replysubject.BurstOf(reply)]
}

func (b *failedBursts) fail(reply string, reason *status.Error) {
	const maxEntries = 1 << 12
	burst := replysubject.BurstOf(reply)
	if burst == "" {
		return
	}
	if b.failures == nil || len(b.failures) >= maxEntries {
		b.failures = map[string]*status.Error{}
	}
	b.failures[burst] = reason
	b.last = time.Now()
}
