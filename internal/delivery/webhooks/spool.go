package webhooks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/store/engine"
)

const (
	subjectPrefix = "webhook."

	// enqueueTimeout is longer than an election.
	enqueueTimeout = 15 * time.Second
	enqueueDelay   = 100 * time.Millisecond

	// errCodeStoreFailed is JetStream's code for a message that a stream did not store. Only
	// the description names the limit (nats-server 2.15.3).
	errCodeStoreFailed = 10077
	subjectFullText    = "maximum messages per subject exceeded"
)

// spool holds the events that one receiver has not accepted yet.
type spool struct {
	*Service
	receiver   Receiver
	name       string // of the consumer too
	subject    string
	endpoint   *endpoint
	slots      *slots
	overtaking overtaking
	log        *slog.Logger

	// Each kind of warning is logged at most once a minute.
	warnFailed, warnExpired, warnFull, warnStream rate.Sometimes

	delivered, failed, expired, displaced atomic.Uint64
	lastDelivered                         atomic.Pointer[time.Time]

	dropMu sync.Mutex // held by makeRoom, so that each call drops another event

	mu     sync.Mutex // guards the fields below
	size   uint64
	oldest time.Time // zero if the spool is empty
}

func newSpool(s *Service, r Receiver) (sp *spool, err error) {
	sp = &spool{Service: s, receiver: r, name: r.ID(), subject: subjectPrefix + r.ID(), slots: newSlots(), log: s.opts.Logger.With("receiver", r.ID())}
	for _, warn := range []*rate.Sometimes{&sp.warnFailed, &sp.warnExpired, &sp.warnFull, &sp.warnStream} {
		warn.Interval = time.Minute
	}
	sp.endpoint, err = newEndpoint(r, sp.log)
	return sp, err
}

// Enqueue stores and commits the event for each receiver that wants it. A full spool drops its oldest
// event. After an error, enqueue the event again: it keeps its webhook-id.
func (s *Service) Enqueue(ctx context.Context, e Event) error {
	body, err := strictjson.Encode(e)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, enqueueTimeout)
	defer cancel()
	var group errgroup.Group
	isWanted := false
	for _, sp := range s.spools {
		if sp.receiver.wants(e.Type) {
			isWanted = true
			group.Go(func() error { return sp.add(ctx, "msg_"+e.ID, body) })
		}
	}
	if err := group.Wait(); err != nil || !isWanted || s.opts.Commit == nil {
		return err
	}
	return s.opts.Commit(ctx, engine.StreamWebhooks)
}

// add retries until the event is stored or ctx ends.
func (sp *spool) add(ctx context.Context, id string, body []byte) error {
	for {
		err := sp.publish(ctx, id, body)
		for isFull(err) { // another event may take the room
			if err = sp.makeRoom(ctx); err == nil {
				err = sp.publish(ctx, id, body)
			}
		}
		if err == nil {
			return nil
		}
		if sp.js.Conn().IsClosed() || !pause.For(ctx.Done(), enqueueDelay) {
			return fmt.Errorf("store the webhook for %s: %w", sp.name, err)
		}
	}
}

func (sp *spool) publish(ctx context.Context, id string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	_, err := sp.js.PublishMsg(ctx, &nats.Msg{Subject: sp.subject, Data: body, Header: nats.Header{
		webhook.HeaderID:      {id},
		jetstream.MsgIDHeader: {sp.name + "." + id}, // duplicates are detected across subjects
	}})
	return err
}

func isFull(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == errCodeStoreFailed && api.Description == subjectFullText
}

// makeRoom drops the oldest event of a full spool. The stream could discard old messages
// itself, but would not report how many.
func (sp *spool) makeRoom(ctx context.Context) error {
	sp.dropMu.Lock()
	defer sp.dropMu.Unlock()
	oldest, err := sp.readOldest(ctx)
	if err != nil || oldest.Seq == 0 {
		return err
	}
	found, err := leader.DeleteMessage(ctx, sp.js.Conn(), engine.StreamWebhooks, oldest.Seq)
	if !found {
		return err
	}
	sp.displaced.Add(1)
	sp.warnFull.Do(func() {
		sp.log.Error("the backlog of a webhook receiver is full; dropping its oldest events", "limit", sp.opts.Backlog)
	})
	return nil
}

// storedEvent is where an event is in the stream.
type storedEvent struct {
	Seq  uint64
	Time time.Time
}

// readOldest returns the zero value if the spool is empty.
func (sp *spool) readOldest(ctx context.Context) (storedEvent, error) {
	var reply struct{ Message storedEvent }
	err := sp.api(ctx, "MSG.GET", map[string]any{"seq": 1, "next_by_subj": sp.subject}, &reply)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		err = nil
	}
	return reply.Message, err
}

// api sends a request about the stream. nats.go would first request the stream's info.
func (s *Service) api(ctx context.Context, operation string, request, reply any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	m, err := s.js.Conn().RequestWithContext(ctx, "$JS.API.STREAM."+operation+"."+engine.StreamWebhooks, body)
	if err != nil {
		return err
	}
	var failure struct{ Error *jetstream.APIError }
	if json.Unmarshal(m.Data, &failure) == nil && failure.Error != nil {
		return failure.Error
	}
	return json.Unmarshal(m.Data, reply)
}
