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
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Service answers the authorization requests of one server. New makes it, Start
// and Stop are its one life. Safe for concurrent use.
//
// A server has one at a time: it may apply a second answer to a client that the first has
// let in already (nats-server 2.15.2, processClientOrLeafCallout).
type Service struct {
	nc     *nats.Conn
	deps   Deps
	opts   Options
	signer *signer
	// Of the user JWTs that the gateway gets in the process: the user key that they
	// name, which nobody has the seed of, and how they are read back.
	subject   string
	authority session.Authority

	queue      chan job
	tasks      lifecycle.Group // the workers; closed when nothing more comes into the queue
	done       chan struct{}   // closed when no worker is left
	counters   counters
	serverKey  atomic.Pointer[serverEncryptionKey] // our server's, once seen in a verified request
	keyClients keyClientTracker                    // clients with a named key

	mu      sync.Mutex         // guards what follows
	sub     *nats.Subscription // nil before Start
	drained chan struct{}      // closed when the subscription has handed over its last request
}

// New checks the dependencies and starts nothing. nc must be allowed to
// subscribe to $SYS.REQ.USER.AUTH in the callout's account and to respond.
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

// flushTimeout bounds Start's wait for the server to know the subscription.
const flushTimeout = 5 * time.Second

// Start returns when requests are answered. The context is for starting only.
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
	flush, cancelFlush := context.WithTimeout(ctx, flushTimeout)
	defer cancelFlush()
	if err := s.nc.FlushWithContext(flush); err != nil {
		return errors.Join(fmt.Errorf("authcallout: subscribe: %w", err), sub.Unsubscribe())
	}
	s.sub = sub
	for range s.opts.Workers {
		s.tasks.Go(func() { s.work(s.tasks.Context()) })
	}
	return nil
}

// Stop takes no more requests, answers those that it has, and returns when every
// worker has ended. When the context ends first, what is left is denied as
// passing, and Stop returns the context's error once the workers have ended.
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
	} // else the connection is closed and hands over nothing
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
