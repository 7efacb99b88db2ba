package access

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// Client is a client connection that uses a Credential's grant. Its methods may be called from
// any goroutine and must not block.
type Client interface {
	// ApplyGrant puts the credential's current grant into effect. It returns false if there is
	// no grant.
	ApplyGrant() bool
	// Close closes the connection.
	Close(reason clienterr.CloseReason)
	// AddActiveConversations adds to used the conversations in which the client has
	// subscriptions or requests.
	AddActiveConversations(used map[status.ConversationID]struct{})
	// LikelyConversations returns the conversations that the client will probably resume if it
	// logs in as u.
	LikelyConversations(u status.UserID) []status.ConversationID
	// SetCategories updates the categories of a conversation.
	SetCategories(c status.ConversationID, categories []string)
	// Login returns the client's login details.
	Login() session.Login
	// Context returns a context that is canceled when the connection closes.
	Context() context.Context
	// RecordDryRunHit records that a limit in dry-run mode was exceeded.
	RecordDryRunHit(v limit.Result)
}

// Directory decides which users may access a conversation.
type Directory interface {
	// Admits reports whether the user may access the conversation. It returns false if the
	// conversation does not exist, and an error if access cannot be checked right now.
	Admits(ctx context.Context, c status.ConversationID, u status.UserID) (bool, error)
	// Categories returns the conversation's current categories.
	Categories(ctx context.Context, c status.ConversationID) ([]status.Category, error)
}

// TokenScreener pre-validates a token before an authorization decision is requested.
type TokenScreener interface {
	// Screen returns a proof that the token is valid, or the denial that any login with it
	// would get. It returns early when ctx is done.
	Screen(ctx context.Context, token string) (session.Proof, *session.Denial)
}

// Deps holds the dependencies of an Access.
type Deps struct {
	// Authorizer decides logins. With Options.KeepCalloutConns, Dialer is used instead. The
	// unused field may be nil.
	Authorizer Authorizer
	Dialer     CalloutDialer
	Directory  Directory
	// Screener is optional. Without it, every token needs an authorization decision, and an
	// address with too many failed logins is throttled even for valid tokens.
	Screener TokenScreener
	// Blocked returns the denial for a blocked user, or nil. It applies whichever callout
	// accepted the token, and must not do I/O. If Blocked is nil, no user is blocked.
	Blocked func(status.UserID) *session.Denial
	// HasLastGood reports whether the user keeps access while the directory does not reply. It must not do
	// I/O, and may be nil.
	HasLastGood func(status.ConversationID, status.UserID) bool
}

// Options configures an Access. All fields are required.
type Options struct {
	KeepCalloutConns       bool          // each client has its own callout connection and grant
	MaxTokenBytes          int           // longer tokens are rejected
	DecisionTimeout        time.Duration // for one authorization decision
	LoginTimeout           time.Duration // for a login, join or renewal, including queueing
	MaxConcurrentDecisions int           // maximum decisions in flight
	GrantChanges           limit.Rule    // decisions that a user may cause per minute
	MaxConfirmations       int           // concurrent checks of open subscriptions; 0 if the directory reports every change
	SlowConfirmation       time.Duration // checks that take longer are followed by a pause
	Idle                   IdleOptions   // limits on cached grants without clients
	Logger                 *slog.Logger
}

// Access holds the credentials of a node. It is safe for concurrent use.
type Access struct {
	deps Deps
	opts Options

	slots         chan struct{}                 // semaphore for decisions in flight
	grantChanges  *limit.Windows[status.UserID] // rate-limits decisions per user
	reviews       *reviews
	revocations   *revocationChecker
	confirmations confirmations
	decisions     atomic.Uint64 // number of decisions requested

	mu          sync.Mutex // guards the fields below
	credentials map[credentialKey]*Credential
	idle        *idleGrants

	tasks lifecycle.Group // reviews and kept callout connections

}

// Stats holds current counts and totals.
type Stats struct {
	Credentials int    // tokens with a cached grant
	IdleGrants  int    // credentials without clients
	IdleBytes   int    // memory used by idle grants
	Verdicts    uint64 // total authorization decisions requested
}

// New returns an Access that is not yet started.
func New(deps Deps, opts Options) *Access {
	a := &Access{
		deps:         deps,
		opts:         opts,
		slots:        make(chan struct{}, opts.MaxConcurrentDecisions),
		grantChanges: limit.NewWindows[status.UserID](limit.GrantChanges, opts.GrantChanges, limit.GrantChangesPeriod),
		credentials:  map[credentialKey]*Credential{},
		idle:         newIdleGrants(opts.Idle),
	}
	a.confirmations.slots = fairqueue.NewShares[status.ConversationID](opts.MaxConfirmations)
	a.confirmations.warning.Interval = time.Minute
	a.reviews = newReviews(a)
	a.revocations = newRevocationChecker(a)
	return a
}

// Start starts the background access reviews and revocation checks.
func (a *Access) Start() {
	a.tasks.Go(a.reviews.run)
	a.tasks.Go(a.revocations.run)
}

// Stop waits for background work to finish, canceling it when ctx is done, and then drops all
// credentials. All clients must be closed or closing. It is safe to call twice, or without
// Start.
func (a *Access) Stop(ctx context.Context) {
	_ = a.tasks.Drain(ctx)
	a.dropAll()
}

// Stats returns the current counts.
func (a *Access) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	return Stats{
		Credentials: len(a.credentials),
		IdleGrants:  a.idle.order.Len(),
		IdleBytes:   a.idle.bytes,
		Verdicts:    a.decisions.Load(),
	}
}

// Categories returns the conversation's categories, or the default categories if the directory
// lookup fails, as it can for grants from an external callout.
func (a *Access) Categories(ctx context.Context, c status.ConversationID) []string {
	return categoryNames(a.deps.Directory.Categories(ctx, c))
}

func categoryNames(all []status.Category, err error) []string {
	if err != nil {
		all = status.DefaultCategories()
	}
	names := make([]string, len(all))
	for i, category := range all {
		names[i] = string(category)
	}
	return names
}

// GrantChanges returns the user's usage of the grant change limit.
func (a *Access) GrantChanges(now time.Time, u status.UserID) limit.Usage {
	return a.grantChanges.Usage(now, u)
}
