package authcallout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Service handles the authorization requests of one server. Create it with New; it can be
// started and stopped once. It is safe for concurrent use.
//
// Run only one Service per server. Otherwise the server may apply a second response to a client
// that the first has already authorized (nats-server 2.15.2, processClientOrLeafCallout).
type Service struct {
	nc     *nats.Conn
	deps   Deps
	opts   Options
	signer *signer
	// subject is the user key named in the JWTs that Decide signs; its seed is discarded.
	// authority converts those JWTs to grants.
	subject   string
	authority session.Authority

	queue      chan job
	tasks      lifecycle.Group // the workers; closed once no more requests are queued
	done       chan struct{}   // closed when all workers have exited
	counters   counters
	serverKey  atomic.Pointer[serverEncryptionKey] // the local server's, learned from a verified request
	keyClients keyClientTracker                    // clients with a named key

	mu      sync.Mutex         // guards the fields below
	sub     *nats.Subscription // nil before Start
	drained chan struct{}      // closed after the subscription delivers its last request
}

// New validates the dependencies and returns a Service that is not yet started. nc must be
// allowed to subscribe to $SYS.REQ.USER.AUTH in the callout's account and to respond.
func New(nc *nats.Conn, deps Deps, opts Options) (*Service, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	switch {
	case nc == nil:
		return nil, errors.New("authcallout: the connection is missing")
	case deps.ServerID == nil, deps.Issuer == nil, deps.Sessions == nil, deps.Verifier == nil, deps.Directory == nil:
		return nil, errors.New("authcallout: server id, issuer, sessions, verifier and directory are required")
	case !nkeys.IsValidPublicServerKey(deps.ServerID()):
		return nil, fmt.Errorf("authcallout: %q is not a server id: use the id of the running engine", deps.ServerID())
	}
	if err := deps.Named.validate(); err != nil {
		return nil, err
	}
	signer, err := newSigner(deps.Issuer)
	if err != nil {
		return nil, err
	}
	user, err := nkeys.CreateUser()
	if err != nil {
		return nil, fmt.Errorf("authcallout: %w", err)
	}
	subject, err := user.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("authcallout: %w", err)
	}
	opts = options.Fill(opts, DefaultOptions())
	return &Service{
		nc: nc, deps: deps, opts: opts, signer: signer, subject: subject,
		authority: session.Authority{Issuer: signer.public, Account: opts.Account},
		done:      make(chan struct{}),
		queue:     make(chan job, opts.QueueLength),
		drained:   make(chan struct{}),
	}, nil
}

// flushTimeout limits how long Start waits for the server to register the subscription.
const flushTimeout = 5 * time.Second

// Start returns once the service is handling requests. ctx applies only to startup.
func (s *Service) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sub != nil || s.tasks.Closed() {
		return ErrStarted
	}
	sub, err := s.nc.Subscribe(requestSubject, s.receive)
	if err != nil {
		return fmt.Errorf("authcallout: subscribe: %w", err)
	}
	sub.SetClosedHandler(func(string) { close(s.drained) })
	if err := natsconn.Flush(ctx, s.nc, flushTimeout); err != nil {
		return errors.Join(fmt.Errorf("authcallout: subscribe: %w", err), sub.Unsubscribe())
	}
	s.sub = sub
	for range s.opts.Workers {
		s.tasks.Go(func() { s.work(s.tasks.Context()) })
	}
	return nil
}

// Stop stops accepting requests, finishes the queued ones and waits for the workers to exit. If
// ctx is done first, the remaining requests get retryable denials, and Stop returns the
// context's error after the workers have exited.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tasks.Closed() {
		return nil
	}
	defer close(s.done)
	if s.sub == nil {
		s.tasks.Stop()
		return nil // not started
	}
	return s.drain(ctx, s.sub)
}

func (s *Service) drain(ctx context.Context, sub *nats.Subscription) error {
	var err error
	if drainErr := sub.Drain(); drainErr == nil {
		select {
		case <-s.drained:
		case <-ctx.Done():
			err = ctx.Err()
		}
	} // otherwise the connection is closed and delivers nothing
	if err = cmp.Or(err, s.tasks.Drain(ctx)); err != nil {
		return fmt.Errorf("authcallout: stop: %w", err)
	}
	return nil
}

// Stats returns the counts since Start.
func (s *Service) Stats() Stats {
	stats := s.counters.snapshot()
	stats.Queued = len(s.queue)
	return stats
}
