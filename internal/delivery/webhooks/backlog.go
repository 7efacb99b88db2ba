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

// backlog holds the events that one receiver has not accepted yet.
type backlog struct {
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

	mu     sync.Mutex // guards the fields below
	size   uint64
	oldest time.Time // zero if the backlog is empty
}

func newBacklog(s *Service, r Receiver) (b *backlog, err error) {
	b = &backlog{Service: s, receiver: r, name: r.ID(), subject: subjectPrefix + r.ID(), slots: newSlots(), log: s.opts.Logger.With("receiver", r.ID())}
	for _, warn := range []*rate.Sometimes{&b.warnFailed, &b.warnExpired, &b.warnFull, &b.warnStream} {
		warn.Interval = time.Minute
	}
	b.endpoint, err = newEndpoint(r, b.log)
	return b, err
}

// Enqueue stores the event for each receiver that wants it. A full backlog drops its oldest
// events. After an error, enqueue the event again: it keeps its webhook-id.
func (s *Service) Enqueue(ctx context.Context, e Event) error {
	body, err := strictjson.Encode(e)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, enqueueTimeout)
	defer cancel()
	var group errgroup.Group
	for _, b := range s.backlogs {
		if b.receiver.wants(e.Type) {
			group.Go(func() error { return b.add(ctx, "msg_"+e.ID, body) })
		}
	}
	return group.Wait()
}

// add retries until the event is stored or ctx ends.
func (b *backlog) add(ctx context.Context, id string, body []byte) error {
	for {
		err := b.publish(ctx, id, body)
		if isFull(err) {
			if err = b.makeRoom(ctx); err == nil {
				err = b.publish(ctx, id, body)
			}
		}
		if err == nil {
			return nil
		}
		if b.js.Conn().IsClosed() || !pause.For(ctx.Done(), enqueueDelay) {
			return fmt.Errorf("store the webhook for %s: %w", b.name, err)
		}
	}
}

func (b *backlog) publish(ctx context.Context, id string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	_, err := b.js.PublishMsg(ctx, &nats.Msg{Subject: b.subject, Data: body, Header: nats.Header{
		webhook.HeaderID:      {id},
		jetstream.MsgIDHeader: {b.name + "." + id}, // duplicates are detected across subjects
	}})
	return err
}

func isFull(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == errCodeStoreFailed && api.Description == subjectFullText
}

// makeRoom drops the oldest hundredth of a full backlog. The stream could discard old messages
// itself, but would not report how many.
func (b *backlog) makeRoom(ctx context.Context) error {
	if err := b.checkSpace(); err != nil {
		return err
	}
	var reply struct{ Purged uint64 }
	keep := b.opts.Backlog - max(1, b.opts.Backlog/100)
	if err := b.api(ctx, "PURGE", jetstream.StreamPurgeRequest{Subject: b.subject, Keep: uint64(keep)}, &reply); err != nil {
		return err
	}
	b.displaced.Add(reply.Purged)
	b.warnFull.Do(func() {
		b.log.Error("the backlog of a webhook receiver is full; dropping its oldest events", "limit", b.opts.Backlog)
	})
	return nil
}

// api sends a request about the stream. nats.go would first request the stream's info, and does
// not return the result of a purge.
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
