package runs

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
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
		f.subscribe(f.deps.Ingest, StatusSubject, f.handleStatus),
		f.subscribe(f.deps.Ingest, BatchSubject, f.handleBatch),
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
		return f.service.executeLocally(f.service.tasks.Context(), c)
	})
}

func (f *forwarded) handleLost(m *nats.Msg) {
	if f.service.owner.Load() == f.owner {
		f.service.Lost(status.ConversationID(m.Header.Get(headerSubject)), "", &nats.Msg{Data: m.Data}, errUnavailable)
	}
}

// handleStatus handles a status forwarded by another node.
func (f *forwarded) handleStatus(m *nats.Msg) {
	defer f.pipeline.flush()
	f.submit(m)
}

func (f *forwarded) handleBatch(m *nats.Msg) {
	defer f.pipeline.flush()
	for header, data := range unpack(m.Data) {
		f.submit(&nats.Msg{Sub: m.Sub, Header: header, Data: data})
	}
}

func (f *forwarded) submit(m *nats.Msg) {
	f.mu.Lock()
	defer f.mu.Unlock()
	conversation, cat, err := status.ParseSubject(m.Header.Get(headerSubject))
	if err != nil || !f.isLeader() { // the new owner receives it too
		return
	}
	reply := m.Header.Get(headerReply)
	out := &nats.Msg{Subject: status.IngestSubject(conversation, cat), Reply: reply, Header: m.Header, Data: m.Data}
	m.Header[ingest.HeaderKey] = m.Header[headerSubject][1:]
	delete(m.Header, headerSubject)
	delete(m.Header, headerReply)
	sub := newSubmission(conversation, cat, out)
	taken := false
	f.bursts.dropExpired()
	statusErr := f.bursts.failure(reply)
	switch {
	case statusErr != nil:
	case f.service.owner.Load() == f.owner && f.ctx.Err() == nil:
		if statusErr = f.shed(m.Sub, &sub); statusErr == nil {
			taken, statusErr = f.acceptor.submit(&sub)
		}
	default:
		taken, statusErr = f.service.submitWithoutOwner(&sub)
	}
	switch {
	case statusErr != nil:
		f.bursts.fail(reply, statusErr)
		f.service.Lost(conversation, cat, out, statusErr)
		f.pipeline.reject(conversation, &pendingStatus{Delta: text.Delta{Category: cat}, reply: reply}, statusErr)
	case !taken:
		f.service.relay.storeAndRelay(out, relayToken)
	}
}

// shed returns an error for a forwarded status if too many wait behind it.
func (f *forwarded) shed(queue *nats.Subscription, s *submission) *status.Error {
	count, bytes, _ := queue.Pending() // negative once it is closed
	if bytes+count*statusOverhead <= maxForwardedBytes {
		return nil
	}
	canBeRetried := s.msg.Reply != ""
	if !canBeRetried && count <= maxQueuedStatuses && bytes <= maxQueuedBytes {
		return nil
	}
	if time.Since(f.overloadLoggedAt) > logInterval {
		f.overloadLoggedAt = time.Now()
		f.deps.Logger.Warn("statuses of runs arrive from other nodes faster than they are stored; rejecting some",
			"conversation", string(s.conversation))
	}
	f.table.recordRejectedAsHeartbeat(s.conversation, s.fields)
	return errOverloaded
}

// failedBursts extends the rejection of a status to the rest of its HTTP request, which the
// other node has already sent.
type failedBursts struct {
	failures map[string]*status.Error
	last     time.Time
}

// burstOf returns what the reply subjects of one burst share, and "" for other subjects. They end
// with _INBOX_broadcaster.<connection>.<burst>.<index>. Each status of a batch is a burst of its own.
func burstOf(reply string) string {
	i := strings.LastIndex(reply, "_INBOX_broadcaster.")
	if i < 0 {
		return ""
	}
	tokens := strings.Split(reply[i:], ".")
	if _, err := strconv.ParseUint(tokens[len(tokens)-2], 10, 64); err != nil {
		return ""
	}
	return strings.Join(tokens[:len(tokens)-1], ".")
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
	return b.failures[burstOf(reply)]
}

func (b *failedBursts) fail(reply string, reason *status.Error) {
	const maxEntries = 1 << 12
	burst := burstOf(reply)
	if burst == "" {
		return
	}
	if b.failures == nil || len(b.failures) >= maxEntries {
		b.failures = map[string]*status.Error{}
	}
	b.failures[burst] = reason
	b.last = time.Now()
}
