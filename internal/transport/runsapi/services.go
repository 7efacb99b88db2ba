package runsapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/httpbody"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// A reply may take replyTimeout, and a second more per replyBytesPerSecond.
const (
	replyTimeout        = 30 * time.Second
	replyBytesPerSecond = 32 << 10
)

// Limits on reading the body of a rejected request, whose sender may be unauthenticated.
const (
	discardBytes = 64 << 20
	discardPause = 2 * time.Second
	discardTime  = 5 * time.Second
)

var errStopping = status.ErrUnavailable.Withf("the server is shutting down: retry")

// Deps are what an API works with. All are required.
type Deps struct {
	Auth *bearer.Authenticator
	// Permits reports whether nats.conf lets keys of this kind publish to a subject.
	Permits func(keyring.Key, status.ConversationID, status.Category) bool
	// Do executes a service's status.RunRequest, if the conversation exists.
	Do func(ctx context.Context, c status.ConversationID, body []byte) ([]byte, *status.Error)
	// Users answers the requests of users, and CORS preflights.
	Users http.Handler
}

// API answers the requests of services, and passes those of users on. It is safe for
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

// Mount adds the routes to mux.
func (a *API) Mount(mux *http.ServeMux) {
	for _, route := range Routes() {
		mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { a.serve(w, r, route) })
	}
}

// Authenticated reports whether r is a request about runs with a valid token of a service key.
// It has no side effects and does not block.
func (a *API) Authenticated(r *http.Request) bool {
	rest, ok := strings.CutPrefix(r.URL.Path, "/v1/conversations/")
	if _, rest, _ = strings.Cut(rest, "/"); !ok || rest != "runs" && !strings.HasPrefix(rest, "runs/") {
		return false
	}
	key, ok := a.deps.Auth.Peek(r)
	return ok && key.Role == keyring.RoleService
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, route Route) {
	op, known := route.find(func(o Operation) bool { return o.method == r.Method })
	_, hasUsers := route.UserOperation()
	switch {
	case hasUsers && r.Method == http.MethodOptions, op.users && !bearer.IsKeyToken(r):
		a.deps.Users.ServeHTTP(w, r)
	case known:
		a.serveKey(w, r, op)
	default:
		route.refuseMethod(w, r)
	}
}

func (a *API) serveKey(w http.ResponseWriter, r *http.Request, op Operation) {
	id, refusal := a.authorize(r, op)
	if refusal != nil {
		Refuse(w, r, refusal.Err, refusal.RetryAfter)
		return
	}
	req, bad := op.Read(r)
	if bad != nil {
		Refuse(w, r, bad, 0)
		return
	}
	reply, err := a.execute(r.Context(), id, req)
	code := http.StatusOK
	h := w.Header()
	if err != nil {
		bad = forHTTP(err)
		code, reply = bad.Code, errorBody(h, bad)
	}
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Length", strconv.Itoa(len(reply)+1))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(replyTimeout + time.Duration(len(reply)/replyBytesPerSecond)*time.Second))
	w.WriteHeader(code)
	_, _ = w.Write(append(reply, '\n'))
}

func (a *API) authorize(r *http.Request, op Operation) (bearer.Identity, *bearer.Refusal) {
	auth := a.deps.Auth
	id, refusal := auth.Authenticate(r)
	if refusal != nil {
		return id, refusal
	}
	c, err := status.ParseConversationID(r.PathValue("conversation"))
	switch {
	case !op.services:
		return id, auth.Forbid(r, id, "only a user may "+op.op+": send the user's token")
	case id.Key.Role != keyring.RoleService:
		return id, auth.Forbid(r, id, "a key with the role "+string(id.Key.Role)+" may not use runs: use a key with the role service")
	case err == nil && (!id.Key.MayPublish(c, "workflow") || !a.deps.Permits(id.Key, c, status.RunRequests)):
		return id, auth.Forbid(r, id, "the key may not use the runs of conversation "+status.Quote(string(c))+": it must be allowed to publish there in the category workflow")
	}
	return id, nil
}

// execute runs the request while the key is valid. Only a long poll ends with the client's
// context, which is also canceled when the client has merely closed its sending side.
func (a *API) execute(client context.Context, id bearer.Identity, req Request) ([]byte, error) {
	ctx, cancel := a.deps.Auth.WhileValid(credential.With(a.running, new(id.Credential())), id)
	defer cancel()
	if req.waits {
		defer context.AfterFunc(client, cancel)()
	}
	if err := a.deps.Auth.Check(ctx, id); err != nil { // the body may have taken a while
		return nil, err
	}
	return req.Execute(func(body []byte) ([]byte, error) {
		reply, bad := a.deps.Do(ctx, req.conversation, body)
		switch {
		case ctx.Err() != nil && (req.waits || bad != nil):
			return nil, context.Cause(ctx)
		case bad != nil:
			return nil, bad
		}
		return reply, nil
	})
}

// forHTTP gives an error of the NATS protocol its HTTP status.
func forHTTP(err error) *status.Error {
	e, ok := errors.AsType[*status.Error](err)
	switch {
	case !ok:
		return status.ErrUnavailable.Withf("runs are not available at the moment: retry")
	case e.Is(status.ErrUnknownConversation):
		return withCode(http.StatusNotFound, e)
	case e.Is(status.ErrTooLarge):
		return withCode(http.StatusRequestEntityTooLarge, e)
	}
	return e
}

func withCode(code int, e *status.Error) *status.Error {
	changed := *e
	changed.Code = code
	return &changed
}

// errorBody sets the headers of an error that leaves the connection open, and returns its body.
func errorBody(h http.Header, e *status.Error) []byte {
	retryAfter := 0
	if e.Retryable() {
		retryAfter = 1
	}
	sse.SetRefusal(h, retryAfter, e)
	return clienterr.JSON(e, retryAfter)
}

// Refuse answers a request whose body may be unread, and closes its connection.
func Refuse(w http.ResponseWriter, r *http.Request, e *status.Error, retryAfter int) {
	if r.ContentLength != 0 {
		_ = http.NewResponseController(w).EnableFullDuplex() // or net/http waits for the body first
		defer httpbody.Discard(w, io.LimitReader(r.Body, discardBytes), discardPause, discardTime)
	}
	sse.Refuse(w, e.Code, retryAfter, e)
}
