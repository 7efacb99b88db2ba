package httpsource

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/status"
)

// Source queries an HTTP backend. It is safe for concurrent use.
type Source struct {
	opts   Options
	creds  atomic.Pointer[credentials]
	slots  *directory.Slots  // for requests in flight
	files  *safefile.Watcher // used only by reloadLoop
	health backendHealth
	inbox  webhook.Verifier

	tasks lifecycle.Group

	listenerMu sync.Mutex // guards listener; held while it is called
	listener   directory.ChangeListener
}

// New validates the options and reads the files. It does not connect.
func New(opts Options) (*Source, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("directory by HTTP: %w", err)
	}
	opts = options.Fill(opts, DefaultOptions())
	files := opts.watchedFiles()
	creds, err := opts.readCredentials()
	if err != nil {
		return nil, fmt.Errorf("directory by HTTP: %w", err)
	}
	s := &Source{opts: opts, files: files, slots: directory.NewSlots(opts.Connections)}
	s.setCredentials(creds)
	return s, nil
}

// probeConversation is the conversation id used by checks and probes. It need not exist.
const probeConversation status.ConversationID = "statuswire_check"

// Check sends the backend a correctly signed request, which must succeed, and a wrongly signed
// one, which must fail. The error wraps directory.ErrUnavailable if there is no valid response.
func (s *Source) Check(ctx context.Context) error {
	body := wire.EncodeQuery(directory.Query{Conversation: probeConversation})
	data, err := s.post(ctx, body, s.creds.Load().secrets)
	if err == nil {
		_, err = wire.ParseReply(data)
	}
	if err != nil {
		return fmt.Errorf("directory by HTTP: %w: %w", directory.ErrUnavailable, err)
	}
	if _, err := s.post(ctx, body, webhook.Secrets{[]byte("a secret that nobody has")}); err == nil {
		return errors.New("directory by HTTP: the backend accepts requests with a wrong signature: verify webhook-signature there, or anyone who can reach it can query access rights")
	}
	return nil
}

// Start starts watching the files and reporting changes to the listener. An unreachable
// backend is retried and is not an error.
func (s *Source) Start(_ context.Context, listener directory.ChangeListener) error {
	s.listenerMu.Lock()
	s.listener = listener
	s.listenerMu.Unlock()
	s.tasks.Go(s.reloadLoop) // exits on Stop
	s.health.markStarting()
	s.tasks.Go(s.healthCheckLoop) // exits on Stop
	return nil
}

// Stop cancels background work and closes idle connections. It is safe to call twice, or
// without Start.
func (s *Source) Stop(context.Context) error {
	s.tasks.Stop()
	s.creds.Load().client.CloseIdleConnections()
	return nil
}

// Lookup implements cache.Source.
func (s *Source) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	if !s.health.allows(q.Conversation) {
		return directory.Reply{}, errDown
	}
	return s.slots.Lookup(ctx, q, s.lookup)
}

func (s *Source) lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	reply, err := s.query(ctx, q)
	if err != nil {
		s.health.recordFailure()
		s.startProbing()
	} else if wasDown := s.health.recordSuccess(q); wasDown {
		s.logRecovery()
	}
	return reply, err
}

// OfUser implements cache.Source. Its result does not affect the backend's health state,
// because listing is optional.
func (s *Source) OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	if err := s.slots.Acquire(ctx, ""); err != nil {
		return nil, err
	}
	defer s.slots.Release("")
	data, err := s.post(ctx, wire.EncodeListRequest(user, limit), s.creds.Load().secrets)
	if statusErr, ok := errors.AsType[*statusError](err); ok && statusErr.code == http.StatusNotImplemented {
		return nil, fmt.Errorf("%w: the backend does not list a user's conversations", directory.ErrExternal)
	}
	if err != nil {
		return nil, err
	}
	return wire.ParseConversations(data, limit)
}

func (s *Source) query(ctx context.Context, q directory.Query) (directory.Reply, error) {
	data, err := s.post(ctx, wire.EncodeQuery(q), s.creds.Load().secrets)
	if err != nil {
		return directory.Reply{}, err
	}
	return wire.ParseReply(data)
}
