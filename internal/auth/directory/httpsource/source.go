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
	"github.com/statuswire/statuswire/internal/platform/filewatch"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/status"
)

// Source asks the back end. Safe for concurrent use.
type Source struct {
	opts   Options
	creds  atomic.Pointer[credentials]
	slots  chan struct{}      // holds a value for each question under way
	files  *filewatch.Watcher // of the goroutine that follows them
	health backendHealth
	inbox  webhook.Inbox

	tasks lifecycle.Group

	listenerMu sync.Mutex // held while a change is told; guards to
	listener   directory.ChangeListener
}

// New checks the options, reads the files and connects to nothing.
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
	s := &Source{opts: opts, files: files, slots: make(chan struct{}, opts.Connections)}
	s.setCredentials(creds)
	return s, nil
}

// checked is the conversation that a question is about when nobody has asked one yet.
// There need not be any of this name.
const probeConversation status.ConversationID = "statuswire_check"

// Check asks the back end a question, and another one that nobody has signed, which it
// must not answer. The error wraps directory.ErrUnavailable when there is no answer.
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

// Start begins to follow the files, and to tell to of changes. The first answer of the back
// end brings one of everything. A back end that does not answer is no error: it is tried
// again.
func (s *Source) Start(_ context.Context, listener directory.ChangeListener) error {
	s.listenerMu.Lock()
	s.listener = listener
	s.listenerMu.Unlock()
	s.tasks.Go(s.reloadLoop) // ends with Stop
	s.health.markStarting()
	s.tasks.Go(s.healthCheckLoop) // likewise
	return nil
}

// Stop ends what is under way and closes the connections. Stopping twice, or without
// Start, is fine.
func (s *Source) Stop(context.Context) error {
	s.tasks.Stop()
	s.creds.Load().client.CloseIdleConnections()
	return nil
}

// Ask implements cached.Source.
func (s *Source) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	if s.health.isDown(q) {
		return directory.Reply{}, errDown
	}
	release, err := s.acquireSlot(ctx)
	if err != nil {
		return directory.Reply{}, err
	}
	defer release()
	a, err := s.query(ctx, q)
	if err == nil {
		s.health.recordSuccess(q)
	} else {
		s.health.recordFailure()
		s.startProbing(q)
	}
	return a, err
}

// OfUser implements cached.Source. What becomes of it says nothing about other questions:
// a back end need not have lists.
func (s *Source) OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	release, err := s.acquireSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	data, err := s.post(ctx, wire.EncodeListRequest(user, limit), s.creds.Load().secrets)
	var statusErr *statusError
	if errors.As(err, &statusErr) && statusErr.code == http.StatusNotImplemented {
		return nil, fmt.Errorf("%w: the backend does not list a user's conversations", directory.ErrExternal)
	}
	if err != nil {
		return nil, err
	}
	return wire.ParseConversations(data, limit)
}

// enter waits for a slot, which leave gives back.
func (s *Source) acquireSlot(ctx context.Context) (release func(), err error) {
	select {
	case s.slots <- struct{}{}:
		return func() { <-s.slots }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%d requests are already in flight: %w", s.opts.Connections, ctx.Err())
	}
}

func (s *Source) query(ctx context.Context, q directory.Query) (directory.Reply, error) {
	data, err := s.post(ctx, wire.EncodeQuery(q), s.creds.Load().secrets)
	if err != nil {
		return directory.Reply{}, err
	}
	return wire.ParseReply(data)
}
