package natssource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// Suffixes of Options.Subject. The subjects are in the account STATUS.
const (
	checkSuffix         = ".check"
	conversationsSuffix = ".conversations"
	changedSuffix       = ".changed"
)

// noRespondersRetryDelay is the delay before retrying a request that had no responders.
// Retrying hides a brief service restart from clients.
const noRespondersRetryDelay = 100 * time.Millisecond

// maxLookups limits the lookups in flight.
const maxLookups = 64

// Source queries a service over NATS. It is safe for concurrent use.
type Source struct {
	opts  Options
	slots *directory.Slots

	tasks lifecycle.Group
}

// New validates the options. It sends no requests.
func New(opts Options) (*Source, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("directory over NATS: %w", err)
	}
	return &Source{opts: options.Fill(opts, DefaultOptions()), slots: directory.NewSlots(maxLookups)}, nil
}

// Check sends the service a test lookup. The error wraps directory.ErrUnavailable.
func (s *Source) Check(ctx context.Context) error {
	if _, err := s.Lookup(ctx, directory.Query{Conversation: "check"}); err != nil {
		return fmt.Errorf("directory over NATS: %w: %w", directory.ErrUnavailable, err)
	}
	return nil
}

// Ping sends the service a test lookup. Any reply counts, since a service may reject the id.
func (s *Source) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	_, err := s.opts.Conn.RequestWithContext(ctx, s.opts.Subject+checkSuffix, wire.EncodeQuery(directory.Query{Conversation: "check"}))
	return err
}

// Start starts reporting changes to the listener. The service need not be running yet: it
// connects to this server, so it can only start later.
func (s *Source) Start(_ context.Context, listener directory.ChangeListener) error {
	sub, err := s.opts.Conn.SubscribeSync(s.opts.Subject + changedSuffix)
	if err != nil {
		return fmt.Errorf("directory over NATS: %w", err)
	}
	s.tasks.Go(func() { s.listen(sub, listener) }) // exits on Stop
	return nil
}

// Stop stops listening for changes. It is safe to call twice, or without Start.
func (s *Source) Stop(context.Context) error {
	s.tasks.Stop()
	return nil
}

// Lookup implements cache.Source.
func (s *Source) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	return s.slots.Lookup(ctx, q, s.lookup)
}

func (s *Source) lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	for {
		data, err := s.request(ctx, s.opts.Subject+checkSuffix, wire.EncodeQuery(q))
		if errors.Is(err, nats.ErrNoResponders) && pause.For(ctx.Done(), noRespondersRetryDelay) {
			continue
		}
		if err != nil {
			return directory.Reply{}, err
		}
		a, err := wire.ParseReply(data)
		if err != nil {
			return directory.Reply{}, fmt.Errorf("%s%s: %w", s.opts.Subject, checkSuffix, err)
		}
		return a, nil
	}
}

// OfUser implements cache.Source.
func (s *Source) OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	data, err := s.request(ctx, s.opts.Subject+conversationsSuffix, wire.EncodeListRequest(user, limit))
	if errors.Is(err, nats.ErrNoResponders) {
		return nil, fmt.Errorf("%w: no responder on %s%s", directory.ErrExternal, s.opts.Subject, conversationsSuffix)
	}
	if err != nil {
		return nil, err
	}
	return wire.ParseConversations(data, limit)
}

// request returns the service's reply. A NATS service error response (ADR-32) is returned as an
// error.
func (s *Source) request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	m, err := s.opts.Conn.RequestWithContext(ctx, subject, data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", subject, err)
	}
	if code := m.Header.Get(micro.ErrorCodeHeader); code != "" {
		return nil, fmt.Errorf("%s: the service returned error %s: %s", subject, status.Quote(code), status.Quote(m.Header.Get(micro.ErrorHeader)))
	}
	return m.Data, nil
}
