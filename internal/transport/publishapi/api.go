// Package publishapi serves POST /v1/conversations/{conversation}/statuses, where services
// publish one status, an array or an NDJSON stream with the bearer token of a key, and
// POST /v1/statuses, which takes independent statuses of any conversations. It also serves the NATS
// form of that batch.
//
//	body ─▶ split ─▶ key's rights ─▶ Sink.Check ─▶ burst ─▶ Sink.Store ─▶ reply
//
// The sink is the intake, so validation and metrics are those of a NATS publish. A burst
// is sent only after the previous one is acknowledged. That keeps the order, bounds memory and
// slows a sender down to the speed of the stream.
package publishapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Stored is a status that is in the stream.
type Stored struct {
	Sequence uint64
	Header   nats.Header
}

// History reads the status stream.
type History interface {
	// Epoch returns the stream's epoch. It is called for every request.
	Epoch(context.Context) (string, error)
	// Sample calls visit for the last status of each category of a conversation, and for its
	// few most recent statuses. It is cheap. A status may be visited twice.
	Sample(ctx context.Context, c status.ConversationID, visit func(Stored)) error
	// Newest calls visit for the last n statuses of a conversation.
	Newest(ctx context.Context, c status.ConversationID, n int, visit func(Stored)) error
}

// Options configure an API. A zero field selects its default.
type Options struct {
	// OnSequence, if set, is called with each sequence before it is returned in a response.
	OnSequence func(uint64)
	// Permits reports whether nats.conf lets keys of this kind publish to a subject. The
	// key's own limits apply in addition. Default: always.
	Permits func(keyring.Key, status.ConversationID, status.Category) bool
	// CheckRun returns the error with which a run would reject the content of a normalized status.
	// It is called before any status of an array is stored. Default: none.
	CheckRun func(context.Context, status.ConversationID, status.Category, []byte) *status.Error
	// UsesAttempts reports whether a run exists and was started with an attempt. Default: always.
	UsesAttempts func(ctx context.Context, c status.ConversationID, run string) (bool, *status.Error)
	// Generation changes when a conversation is deleted. A request ends then, even if the id is in use
	// again. It must not block. Default: it never changes.
	Generation func(status.ConversationID) string
	// AwaitKeys, if set, is called before each burst. It returns an error if this node may have
	// missed a key revocation.
	AwaitKeys func(context.Context) *status.Error
	// Rejections records failed requests and batch items. Default: none.
	Rejections *failures.Log
	// KeptPerSubject is the stream's retention limit per subject. Default: no limit.
	KeptPerSubject int64
	// BodyTimeout limits the time for a JSON body, or for one line of a stream. Default 20 s.
	BodyTimeout time.Duration
	// IdleTimeout limits the time between two lines of a stream. Default 60 s.
	IdleTimeout time.Duration
}

// API is the routes' handler. It is safe for concurrent use.
type API struct {
	auth    *bearer.Authenticator
	sink    ingest.Intake
	history History
	opts    Options
	burst   int // maximum statuses per burst
	started time.Time

	running context.Context // canceled by Stop
	stop    context.CancelCauseFunc
}

// New returns an API that is ready to serve.
func New(auth *bearer.Authenticator, sink ingest.Intake, history History, opts Options) *API {
	opts.BodyTimeout = cmp.Or(opts.BodyTimeout, 20*time.Second)
	opts.IdleTimeout = cmp.Or(opts.IdleTimeout, 60*time.Second)
	if opts.Permits == nil {
		opts.Permits = func(keyring.Key, status.ConversationID, status.Category) bool { return true }
	}
	if opts.Generation == nil {
		opts.Generation = func(status.ConversationID) string { return "" }
	}
	a := &API{auth: auth, sink: sink, history: history, opts: opts, started: time.Now()}
	// A retry recognizes the last burst by its stored statuses, so they must all be retained.
	a.burst = int(min(ingest.MaxBurst, cmp.Or(opts.KeptPerSubject, ingest.MaxBurst)))
	a.running, a.stop = context.WithCancelCause(context.Background())
	return a
}

// Stop makes requests that are still reading their body end with 503, and refuses new ones.
// It does not wait: call it before http.Server.Shutdown, which does.
func (a *API) Stop() { a.stop(errStopping) }

// Authenticated reports whether r is a publish with a valid token of a service key. It has no
// side effects and does not block.
func (a *API) Authenticated(r *http.Request) bool {
	isStatusesPath := strings.HasPrefix(r.URL.Path, "/v1/conversations/") && strings.HasSuffix(r.URL.Path, "/statuses")
	isRoute := r.URL.Path == batchPath || isStatusesPath
	if r.Method != http.MethodPost || !isRoute {
		return false
	}
	key, ok := a.auth.Peek(r)
	return ok && key.Role == keyring.RoleService
}

// Mount adds the routes to router.
func (a *API) Mount(router *httpapi.Router) {
	router.Handle("POST /v1/conversations/{conversation}/statuses", func(r *httpapi.Request) error { return a.serve(r, a.publish) })
	router.Handle("POST "+batchPath, func(r *httpapi.Request) error { return a.serve(r, a.publishBatch) })
}

// serve authenticates a request, and calls handle with a context that ends on revocation and shutdown.
func (a *API) serve(r *httpapi.Request, handle func(context.Context, *httpapi.Request, bearer.Identity) error) error {
	id, denied := a.auth.Authenticate(r.Request)
	if denied == nil && id.Key.Role != keyring.RoleService {
		denied = a.auth.Forbid(r.Request, id, "a key with the role "+string(id.Key.Role)+" may not publish: use a key with the role service")
	}
	if denied != nil {
		a.record(id.Key.Name, failures.HTTP, r.PathValue("conversation"), denied)
		return denied
	}
	r.Authenticated = true
	// Do not use r.Context: the count in the reply must also be correct for a client that has
	// half-closed the connection.
	ctx, cancel := a.auth.WhileValid(a.running, id)
	defer cancel()
	r.CancelReadsWith(ctx)
	if err := handle(ctx, r, id); err != nil {
		a.record(id.Key.Name, failures.HTTP, r.PathValue("conversation"), err)
		r.Fail(err) // before cancel, which would cut short the reading of the remaining body
	}
	return nil
}

func (a *API) publish(ctx context.Context, r *httpapi.Request, id bearer.Identity) error {
	p := &publication{sender: a.httpSender(ctx, r, id), request: r}
	if f := p.run(); f != nil {
		return p.httpError(f)
	}
	return r.ReplyRaw(http.StatusOK, p.appendResult(make([]byte, 0, 112)))
}
