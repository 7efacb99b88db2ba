// Package runsapi serves runs over HTTP, with one route for each operation of package runop. It
// translates a request into a status.RunRequest, the body of the equivalent NATS request.
//
//	key's token ─▶ API ─────────────────────────────▶ run service
//	user's JWT  ─▶ gateway ─▶ userapi (login, grant) ─▶ edge ─▶ run service
package runsapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/status"
)

var errStopping = status.ErrUnavailable.Withf("the server is shutting down: retry")

// Deps are the dependencies of an API. All are required.
type Deps struct {
	Auth *bearer.Authenticator
	// Permits reports whether nats.conf lets keys of this kind publish to a subject.
	Permits func(keyring.Key, status.ConversationID, status.Category) bool
	// Do executes a service's status.RunRequest, if the conversation exists. arrivedAt is that of the
	// HTTP request, and began is zero unless it has status.HeaderAge.
	Do func(ctx context.Context, c status.ConversationID, body []byte, arrivedAt, began time.Time) ([]byte, *status.Error)
	// Users serves the requests of users, and CORS preflights.
	Users http.Handler
	// Rejections records the failed requests of services, other than reads.
	Rejections *failures.Log
}

// API serves the requests of services, and passes those of users to Deps.Users. It is safe for
// concurrent use.
type API struct {
	deps    Deps
	running context.Context // canceled by Stop
	stop    context.CancelCauseFunc
}

// New returns an API that is ready to serve.
func New(deps Deps) *API {
	a := &API{deps: deps}
	a.running, a.stop = context.WithCancelCause(context.Background())
	return a
}

// Stop ends long polls with 503. It does not wait: call it before http.Server.Shutdown, which does.
func (a *API) Stop() { a.stop(errStopping) }

// Mount adds the routes to router.
func (a *API) Mount(router *httpapi.Router) {
	for _, op := range runop.All {
		router.Handle(op.Method+" "+op.Path, func(r *httpapi.Request) error { return a.serve(r, op) })
	}
	for _, op := range runop.All {
		if op.Allows("user") {
			router.HandleHTTP(http.MethodOptions+" "+op.Path, a.deps.Users)
		}
	}
}

// Authenticated reports whether r is a request about runs with a valid token of a service key.
// It has no side effects and does not block.
func (a *API) Authenticated(r *http.Request) bool {
	rest, ok := strings.CutPrefix(r.URL.Path, "/v1/conversations/")
	_, rest, _ = strings.Cut(rest, "/")
	isRoute := ok && (rest == "runs" || strings.HasPrefix(rest, "runs/"))
	if !isRoute {
		return false
	}
	key, ok := a.deps.Auth.Peek(r)
	return ok && key.Role == keyring.RoleService
}

func (a *API) serve(r *httpapi.Request, op runop.Operation) (err error) {
	if op.Allows("user") && !bearer.IsKeyToken(r.Request) {
		a.deps.Users.ServeHTTP(r.Writer, r.Request)
		return nil
	}
	id, denied := a.deps.Auth.Authenticate(r.Request)
	defer func() { a.record(r, op, id.Key, err) }()
	if denied != nil {
		return denied
	}
	if reason := a.forbiddenReason(r, op, id.Key); reason != "" {
		return a.deps.Auth.Forbid(r.Request, id, reason)
	}
	r.Authenticated = true
	req, err := Read(r, op)
	if err != nil {
		return err
	}
	return r.ReplyStreamed(func(w io.Writer) ([]byte, error) { return a.execute(r, w, id, req) })
}

// record adds a request to Deps.Rejections if it has failed.
func (a *API) record(r *httpapi.Request, op runop.Operation, key keyring.Key, err error) {
	if refusal, ok := errors.AsType[*status.Error](err); ok && op.Effect != runop.Reads {
		c, _ := r.Conversation() // empty if it is invalid
		kind := failures.Kind{Key: string(key.Name), Transport: failures.HTTP, Operation: "run." + op.Name, Code: refusal.ErrCode}
		a.deps.Rejections.Record(kind, c, refusal.Description)
	}
}

// forbiddenReason returns why the key may not make the request, or "" if it may.
func (a *API) forbiddenReason(r *httpapi.Request, op runop.Operation, key keyring.Key) string {
	c, err := r.Conversation() // Read reports an invalid one
	switch {
	case !op.Allows("service") && !key.ActForUsers:
		return "only a user may " + op.Name + ": send the user's token, or use a key that was created with --act-for-users"
	case key.Role != keyring.RoleService:
		return "a key with the role " + string(key.Role) + " may not use runs: use a key with the role service"
	case err == nil && (!key.MayPublish(c, "workflow") || !a.deps.Permits(key, c, status.RunRequests)):
		return "the key may not use the runs of conversation " + status.Quote(string(c)) + ": it must be allowed to publish there in the category workflow"
	}
	return ""
}

// execute runs the request while the key is valid. Only a long poll ends with the client's
// context, which is also canceled when the client has merely closed its sending side.
func (a *API) execute(r *httpapi.Request, w io.Writer, id bearer.Identity, req Request) ([]byte, error) {
	ctx, cancel := a.deps.Auth.WhileValid(credential.With(a.running, new(id.Credential())), id)
	defer cancel()
	if req.longPoll {
		var stop context.CancelCauseFunc
		ctx, stop = context.WithCancelCause(ctx)
		defer stop(nil)
		defer context.AfterFunc(r.Context(), cancel)()
		defer httpconn.OnShutdown(r.Request, func() { stop(errStopping) })() // a program may stop its own server first
	}
	if err := a.deps.Auth.Check(ctx, id); err != nil { // the key may have been revoked while the body was read
		return nil, err
	}
	began, refusal := ingest.Began(r.Header.Get(status.HeaderAge), r.ArrivedAt)
	if refusal != nil {
		return nil, httpapi.FromNATS(refusal)
	}
	return req.Execute(w, func(body []byte) ([]byte, error) {
		reply, failure := a.deps.Do(ctx, req.Conversation, body, r.ArrivedAt, began)
		switch {
		case ctx.Err() != nil && (req.longPoll || failure != nil):
			return nil, context.Cause(ctx)
		case failure != nil:
			return nil, httpapi.FromNATS(failure)
		}
		return reply, nil
	})
}
