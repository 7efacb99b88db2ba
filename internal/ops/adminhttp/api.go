// Package adminhttp serves the admin HTTP API below /v1/admin. It authenticates a request with
// package bearer, checks the key's role against the permissions in nats.conf, and forwards the
// request to the admin or backup service under the key's name, so that validation and audit
// records are those of a NATS request. History and audit records are read from their streams.
package adminhttp

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// Prefix begins the path of every route.
const Prefix = "/v1/admin"

// maxPending limits the requests that wait for the admin service, which drops messages when
// more than 256 are queued for one endpoint.
const maxPending = 16

// Deps are what the API needs. All are required.
type Deps struct {
	// Conn is a connection of natsconf.PartAdminHTTP. It stays the caller's.
	Conn *nats.Conn
	Auth *bearer.Authenticator
	// Pattern returns the permissions that nats.conf gives to a role.
	Pattern func(role string) (account string, p jwt.Permissions, err error)
	// Import imports a file of conversations under the key's name and returns the summary.
	Import func(ctx context.Context, key string, file io.Reader) (any, error)
}

// Options configure an API. Zero means the default.
type Options struct {
	// ClientTimeout is how long a client may take to send a body, or to send or read one
	// piece of a backup. Default 20s.
	ClientTimeout time.Duration
	// Audit takes the events of reading history. Default: discard.
	Audit func(audit.Event)
	// Logger takes the causes that clients are not told. Default: discard.
	Logger *slog.Logger
}

// API is the handler for Prefix. Safe for concurrent use.
type API struct {
	deps    Deps
	opts    Options
	routes  []route
	history *history.Reader
	reads   *audit.Reads
	pending chan struct{} // holds a value for each request to the admin service
}

// New returns the handler.
func New(deps Deps, opts Options) *API {
	opts.ClientTimeout = cmp.Or(opts.ClientTimeout, 20*time.Second)
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	if opts.Audit == nil {
		opts.Audit = func(audit.Event) {}
	}
	return &API{
		deps: deps, opts: opts, routes: routes(), history: history.NewReader(deps.Conn),
		reads: audit.NewReads(opts.Audit), pending: make(chan struct{}, maxPending),
	}
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{api: a, w: w, r: r}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err := c.serve(); err != nil {
		c.refuse(err)
	}
}

func (c *call) serve() error {
	// Not http.ServeMux: it redirects paths with dots or double slashes, does not match an id
	// that is one slash, and reports 404 and 405 as plain text.
	path := cmp.Or(c.r.URL.RawPath, c.r.URL.EscapedPath())
	if path != Prefix && !strings.HasPrefix(path, Prefix+"/") {
		return httpError(http.StatusNotFound, "not found: the admin API is below %s/", Prefix)
	}
	var denied *bearer.Refusal
	if c.identity, denied = c.api.deps.Auth.Authenticate(c.r); denied != nil {
		c.retryAfter = denied.RetryAfter
		return denied.Err
	}
	rt, err := c.find(path)
	if err != nil {
		return err
	}
	if err := c.permit(rt.Operation); err != nil {
		return err
	}
	if err := c.parseQuery(rt.query); err != nil {
		return err
	}
	c.operation = rt.Operation
	return rt.handle(c)
}

// find returns the route of the request and sets c.path.
func (c *call) find(path string) (route, error) {
	segments := strings.Split(path, "/")
	for i, escaped := range segments {
		var err error
		if segments[i], err = url.PathUnescape(escaped); err != nil || !utf8.ValidString(segments[i]) {
			return route{}, status.ErrBadRequest.Withf("the path is not percent-encoded UTF-8")
		}
	}
	var allowed []string
	for _, rt := range c.api.routes {
		values, ok := match(rt.Path, segments)
		if !ok {
			continue
		}
		if rt.Method == c.r.Method {
			c.path = values
			return rt, nil
		}
		allowed = append(allowed, rt.Method)
	}
	if allowed == nil {
		return route{}, httpError(http.StatusNotFound, "no route matches %s: check the path, and percent-encode the ids in it", status.Quote(path))
	}
	list := strings.Join(allowed, ", ")
	c.w.Header().Set("Allow", list)
	return route{}, httpError(http.StatusMethodNotAllowed, "method %s is not allowed here: use %s", status.Quote(c.r.Method), list)
}

// match returns the values of a pattern's {wildcards}, none of which may be empty.
func match(pattern string, segments []string) (map[string]string, bool) {
	parts := strings.Split(pattern, "/")
	if len(parts) != len(segments) {
		return nil, false
	}
	values := map[string]string{}
	for i, part := range parts {
		if strings.HasPrefix(part, "{") && segments[i] != "" {
			values[strings.Trim(part, "{}")] = segments[i]
		} else if part != segments[i] {
			return nil, false
		}
	}
	return values, true
}

// permit returns an audited 403 unless the key could make the same request over NATS. An
// operation is an admin subject without its first and last token, or a subject of the
// JetStream API. The empty one needs only an administrative role.
func (c *call) permit(operation string) error {
	role := c.identity.Key.Role
	if role != keyring.RoleOperator && role != keyring.RoleViewer && role != keyring.RoleManager {
		return c.forbid("use the admin API")
	}
	if operation == "" {
		return nil
	}
	subject, what := "admin."+operation+"."+string(role), "call "+operation
	if stream, reads := strings.CutPrefix(operation, directGet); reads {
		subject, what = operation, "read the stream "+stream
	}
	covers := func(pattern string) bool { return natsproto.Matches(pattern, subject) }
	_, p, err := c.api.deps.Pattern(string(role))
	if err != nil || !slices.ContainsFunc(p.Pub.Allow, covers) || slices.ContainsFunc(p.Pub.Deny, covers) {
		return c.forbid(what)
	}
	return nil
}

func (c *call) forbid(what string) error {
	return c.api.deps.Auth.Forbid(c.r, c.identity, "a key with the role "+string(c.identity.Key.Role)+" may not "+what).Err
}
