// Package webhooks sends the events of runs to an application's HTTP endpoints, at least once.
//
//	owner of the runs ─▶ Enqueue ─▶ WEBHOOKS ─▶ consumer ─▶ any node ─▶ POST
//
// Each receiver has its own subject and consumer in the stream, and its own copy of each event,
// so receivers do not affect each other. Package webhook signs the requests. See ADR 0034.
package webhooks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

const (
	// apiTimeout limits a request to JetStream, which does not reply during an election.
	apiTimeout = 2 * time.Second
	// stopGrace is how long Stop waits for the replies to requests in progress.
	stopGrace = 2 * time.Second
)

// Options configures a Service. Zero means the default.
type Options struct {
	// OnFailed, if set, is called for each failed request, with its body. httpStatus is 0 if the
	// receiver did not reply.
	OnFailed func(receiver string, event []byte, httpStatus int, err error)
	// ReadRun, if set, returns a run as a service gets it. Without it, run.ended has no error.
	ReadRun func(ctx context.Context, c status.ConversationID, id string) (status.Run, error)
	// Commit, if set, returns when the writes that a stream has acknowledged would survive a power cut.
	Commit func(ctx context.Context, stream string) error
	// Timeout limits a request. Default 15 s.
	Timeout time.Duration
	// FirstRetry is the delay after an event's first failure. Each later one is twice as long, up to
	// MaxRetry. Default 1 s and 10 min.
	FirstRetry, MaxRetry time.Duration
	// RetryFor is the age after which an event is dropped when it fails again. Default 24 h.
	RetryFor time.Duration
	// AckWait is how long an event stays with a node that has died. Default 10 s.
	AckWait time.Duration
	// Backlog must be the stream's limit per subject. Default engine.WebhookBacklog.
	Backlog int64
	// Logger receives messages for operators. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		Timeout: 15 * time.Second, FirstRetry: time.Second, MaxRetry: 10 * time.Minute, RetryFor: 24 * time.Hour,
		AckWait: 10 * time.Second, Backlog: engine.WebhookBacklog, Logger: slog.New(slog.DiscardHandler),
	}
}

// Service stores events and delivers them. It is safe for concurrent use.
type Service struct {
	js     jetstream.JetStream
	opts   Options
	spools []*spool

	loops    lifecycle.Group
	requests lifecycle.Group // separate, so that Stop can let them finish
}

// New checks the receivers and reads their files. Enqueue works at once; nothing is delivered
// before Start.
func New(nc *nats.Conn, receivers []Receiver, opts Options) (*Service, error) {
	if err := Validate(receivers); err != nil {
		return nil, fmt.Errorf("webhooks: %w", err)
	}
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	s := &Service{js: js, opts: options.Fill(opts, DefaultOptions())}
	for _, r := range receivers {
		sp, err := newSpool(s, r)
		if err != nil {
			return nil, fmt.Errorf("webhooks: receiver %s: %w", r.ID(), err)
		}
		s.spools = append(s.spools, sp)
	}
	return s, nil
}

// Start begins to deliver. It waits neither for JetStream nor for a receiver.
func (s *Service) Start(context.Context) error {
	if !s.loops.Start() {
		return errors.New("webhooks: already started")
	}
	for _, sp := range s.spools {
		s.loops.Go(sp.consume)
		s.loops.Go(sp.watch)
		s.loops.Every(safefile.PollInterval, sp.endpoint.reload)
	}
	s.loops.Go(s.reportOrphans)
	return nil
}

// Stop ends delivery. Requests that get no reply soon are aborted, and repeated by another node
// or after the next start. Enqueue keeps working.
func (s *Service) Stop(ctx context.Context) error {
	s.loops.Stop()
	ctx, cancel := context.WithTimeout(ctx, stopGrace)
	defer cancel()
	_ = s.requests.Drain(ctx) // an aborted request loses nothing
	for _, sp := range s.spools {
		sp.endpoint.close()
	}
	return nil
}
