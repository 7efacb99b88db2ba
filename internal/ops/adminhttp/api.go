// Package adminhttp serves the admin HTTP API below /v1/admin. It authenticates a request with
// package bearer, checks the key's role against the permissions in nats.conf, and forwards the
// request to the admin or backup service under the key's name, so that validation and audit
// records are those of a NATS request. History and audit records are read from their streams.
// Public serves some of the operations to service keys, below /v1/conversations.
package adminhttp

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// Prefix is the path prefix of every route.
const Prefix = "/v1/admin"

// maxPending limits the requests that wait for the admin service, which drops messages when
// more than 256 are queued for one endpoint.
const maxPending = 16

// Deps holds the API's dependencies. All are required.
type Deps struct {
	// Conn is a connection of the admin HTTP component. The caller must close it.
	Conn *nats.Conn
	Auth *bearer.Authenticator
	// Pattern returns the permissions that nats.conf gives to a role.
	Pattern func(role string) (account string, p jwt.Permissions, err error)
	// Cutoffs keeps the statuses of deleted conversations out of every read.
	Cutoffs cutoff.Lookup
	// Beginnings is the evidence for a gap at the start of a history.
	Beginnings history.Beginnings
	// DirectoryKind is the setting directory.kind.
	DirectoryKind string
	// Import imports a file of conversations under the key's name and returns the summary.
	Import func(ctx context.Context, key string, file io.Reader) (any, error)
}

// Options configure an API. Zero means the default.
type Options struct {
	// ClientTimeout is how long a client may take to send a body, or to send or read one
	// chunk of a backup. Default 20s.
	ClientTimeout time.Duration
	// Audit receives an event when history is read. Default: discard.
	Audit func(audit.Event)
	// Logger records error causes that are hidden from clients. Default: discard.
	Logger *slog.Logger
}

// API is the handler for Prefix. Safe for concurrent use.
type API struct {
	deps    Deps
	opts    Options
	router  httpapi.Router
	history *history.Reader
	reads   *audit.Reads
	pending chan struct{} // semaphore for requests to the admin service
}

// New returns the handler.
func New(deps Deps, opts Options) *API {
	opts.ClientTimeout = cmp.Or(opts.ClientTimeout, httpapi.DefaultTimeout)
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	if opts.Audit == nil {
		opts.Audit = func(audit.Event) {}
	}
	a := &API{
		deps: deps, opts: opts, history: history.NewReader(deps.Conn),
		reads: audit.NewReads(opts.Audit), pending: make(chan struct{}, maxPending),
	}
	a.history.UseCutoffs(deps.Cutoffs)
	a.history.UseBeginnings(deps.Beginnings)
	a.history.BypassSegments(func(c status.ConversationID) bool { return deps.Cutoffs != nil && deps.Cutoffs(c) != cutoff.Cutoff{} })
	a.router.Authenticate = func(r *httpapi.Request) error { return (&call{api: a, r: r}).authenticate() }
	for _, rt := range routes() {
		a.router.Handle(rt.Method+" "+rt.Path, func(r *httpapi.Request) error {
			c := &call{api: a, r: r, route: rt, operation: rt.Operation}
			return c.clientError(c.serve((*call).authorize))
		})
	}
	return a
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != Prefix && !strings.HasPrefix(r.URL.Path, Prefix+"/") {
		httpapi.Fail(w, r, httpapi.Errorf(http.StatusNotFound, "not found: the admin API is below %s/", Prefix))
		return
	}
	a.router.ServeHTTP(w, r)
}

func (c *call) authenticate() error {
	c.r.Timeout = c.api.opts.ClientTimeout
	var denied *httpapi.Error
	if c.identity, denied = c.api.deps.Auth.Authenticate(c.r.Request); denied != nil {
		return denied
	}
	c.r.Authenticated = true
	return nil
}

func (c *call) serve(authorize func(c *call, operation string) error) (err error) {
	if err := c.authenticate(); err != nil {
		return err
	}
	if err := authorize(c, c.operation); err != nil {
		return err
	}
	if c.query, err = httpapi.ParseQuery(c.r.URL.RawQuery, c.route.query...); err != nil {
		return err
	}
	maps.DeleteFunc(c.query, func(_, value string) bool { return value == "" }) // HTML forms send unused fields as empty
	return c.route.handle(c)
}

// authorize returns an audited 403 unless the key could make the same request over NATS. An
// operation is an admin subject without its first and last token, or a JetStream API subject.
// An empty operation requires only an administrative role.
func (c *call) authorize(operation string) error {
	role := c.identity.Key.Role
	if role != keyring.RoleOperator && role != keyring.RoleViewer && role != keyring.RoleManager {
		return c.forbid("use the admin API")
	}
	if operation == "" {
		return nil
	}
	subject := "admin." + operation + "." + string(role)
	what := "call " + operation
	if stream, reads := strings.CutPrefix(operation, directGet); reads {
		subject = operation
		what = "read the stream " + stream
	}
	if !c.api.permits(role, subject) {
		return c.forbid(what)
	}
	return nil
}

// permits reports whether nats.conf lets a role publish to the subject.
func (a *API) permits(role keyring.Role, subject string) bool {
	covers := func(pattern string) bool { return natsproto.Matches(pattern, subject) }
	_, p, err := a.deps.Pattern(string(role))
	return err == nil && slices.ContainsFunc(p.Pub.Allow, covers) && !slices.ContainsFunc(p.Pub.Deny, covers)
}

func (c *call) forbid(what string) error {
	return c.api.deps.Auth.Forbid(c.r.Request, c.identity, "a key with the role "+string(c.identity.Key.Role)+" may not "+what)
}
