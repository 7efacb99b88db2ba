package adminservice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Limits on the queued requests of one endpoint. Excess requests are dropped, and their callers
// time out.
const (
	maxPendingRequests = 256
	maxPendingBytes    = 32 << 20
)

// Directory is the conversation store that the service manages.
type Directory interface {
	Conversation(context.Context, status.ConversationID) (directory.Conversation, error)
	Page(ctx context.Context, owner status.UserID, after status.ConversationID, limit int) ([]directory.Conversation, error)
	Create(context.Context, directory.Conversation) error
	AddMember(context.Context, status.ConversationID, ...status.UserID) (directory.Conversation, error)
	RemoveMember(context.Context, status.ConversationID, ...status.UserID) (directory.Conversation, error)
	AddCategory(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error)
	RetireCategory(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error)
	Delete(context.Context, status.ConversationID) error
	WasDeleted(context.Context, status.ConversationID) (bool, error)
	Import(context.Context, []directory.Conversation) []directory.Outcome
}

// Recorder records audit events. Record must not block.
type Recorder interface{ Record(audit.Event) }

// Service handles requests on admin.>.
type Service struct {
	nc    *nats.Conn
	dir   Directory
	opts  Options
	reads *audit.Reads

	tasks lifecycle.Group // requests in progress

	mu    sync.Mutex // guards micro
	micro micro.Service
}

// New creates the service without starting it. The connection must be allowed to subscribe to
// admin.> and $SRV.>, send replies, and purge the stream. The caller still owns the connection
// and the directory.
// To call the service, use package adminclient.
func New(nc *nats.Conn, dir Directory, opts Options) (*Service, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("admin options: %w", err)
	}
	opts = opts.withDefaults()
	s := &Service{nc: nc, dir: dir, opts: opts, reads: audit.NewReads(opts.Audit.Record)}
	if d, ok := dir.(directory.ReuseGuard); ok {
		d.BeforeReuse(s.purgeLeftovers)
	}
	return s, nil
}

// endpoint describes the handler of admin.<noun>.<verb>.
type endpoint struct {
	noun, verb string // verb is "" for admin.why
	handle     func(context.Context, []byte) (any, error)
	request    string
	response   string
}

// withRequest adapts a handler that takes its request as a value of type R.
func withRequest[R any](handle func(context.Context, R) (any, error)) func(context.Context, []byte) (any, error) {
	return func(ctx context.Context, data []byte) (any, error) {
		var r R
		if err := parse(data, &r); err != nil {
			return nil, err
		}
		return handle(ctx, r)
	}
}

// name returns the endpoint's name in micro. Conversation endpoints are named by their verb
// alone, for compatibility.
func (e endpoint) name() string {
	switch {
	case e.verb == "":
		return e.noun
	case e.noun == "conversation":
		return e.verb
	}
	return e.noun + "-" + e.verb
}

// subject returns the subject without the "admin." prefix and the trailing key name.
func (e endpoint) subject() string { return strings.TrimSuffix(e.noun+"."+e.verb, ".") }

func (s *Service) endpoints() []endpoint {
	const one = `{"conversation":{"id","title","owner","members","categories","created"}}`
	list := []endpoint{
		{"conversation", "create", withRequest(s.create), `{"id","title","owner","members","categories"}`, one},
		{"conversation", "put", withRequest(s.put), `{"id","title","owner","members","categories"}`, `{"conversation":{…},"result"}`},
		{"conversation", "show", withRequest(s.show), `{"id","brief"}`, `{"conversation":{…},"subscribers":{"connections","users","categories"},"silent"}`},
		{"conversation", "add", s.add, `{"id","member","members"}`, one},
		{"conversation", "remove", s.remove, `{"id","member","members"}`, one},
		{"conversation", "list", withRequest(s.list), `{"owner","member","q","after","limit"}`, `{"conversations":[],"more"}`},
		{"conversation", "delete", withRequest(s.delete), `{"id"}`, `{"id","purged"}`},
		{"conversation", "import", s.importLines, `JSON lines of {"id","title","owner","members","categories","created"}`, `{"lines","created","updated","unchanged","failed","errors":[{"line","error"}]}`},
		{"category", "add", s.addCategory, `{"id","category","categories"}`, one},
		{"category", "retire", s.retireCategory, `{"id","category","categories"}`, one},
	}
	if s.opts.Fleet != nil {
		list = append(list,
			endpoint{"session", "list", withRequest(s.listSessions), `{"user","q","conversation","after","limit"}`, `{"sessions":[],"more","silent"}`},
			endpoint{"session", "kick", withRequest(s.kick), `{"user","reason"}`, `{"user","kicked","silent"}`},
			endpoint{"node", "list", withRequest(s.listNodes), `{}`, `{"nodes":[{"node","version","address","since","role","not_ready","browsers","silent_since"}]}`},
			endpoint{"node", "overview", withRequest(s.overview), `{}`, `{"time","node","ready","latency_bounds","nodes":[],"meta_leader","streams":[],"silent"}`},
			endpoint{"node", "traffic", withRequest(s.traffic), `{}`, `{"latency_bounds","samples":[],"silent"}`},
			endpoint{"node", "failures", withRequest(s.listFailures), `{"conversation","key"}`, `{"publishes":[],"webhooks":[],"receivers":[],"more","silent"}`},
			endpoint{"why", "", withRequest(s.why), `{"user","subject","queue","action","claim","claim_issued","token"}`, `{"user","subject","action","claim","claim_issued","steps":[{"step","found","from","node"}],"allowed","needs_token","answer","sessions":[{"id","allowed","answer"}],"silent"}`})
	}
	if s.opts.Keyring != nil {
		const key = `"key":{"name","role","categories","conversations","act_for_users","manage_conversations","public","bearer","created"}`
		const one, withToken = `{` + key + `}`, `{` + key + `,"token"}`
		list = append(list,
			endpoint{"key", "create", withRequest(s.createKey), `{"name","role","categories","conversations","act_for_users","manage_conversations","public","bearer"}`, withToken},
			endpoint{"key", "list", withRequest(s.listKeys), `{"after","limit"}`, `{"keys":[],"more"}`},
			endpoint{"key", "end", withRequest(s.revokeKey), `{"name"}`, one})
		if s.opts.KeyTokens != nil {
			list = append(list, endpoint{"key", "rotate", withRequest(s.rotateKey), `{"name"}`, withToken})
		}
	}
	if s.opts.Revocations != nil {
		const one, some = `{"revocation":{"user","jti","before","reason","message","by","created","until"}}`, `{"revocations":[],"more"}`
		list = append(list,
			endpoint{"user", "block", withRequest(s.blockUser), `{"user","reason","message"}`, one},
			endpoint{"user", "unblock", withRequest(s.unblockUser), `{"user"}`, `{"was"}`},
			endpoint{"user", "list", withRequest(s.listBlocked), `{"after","limit"}`, some},
			endpoint{"token", "revoke", withRequest(s.revokeToken), `{"user","jti","before","until"}`, one},
			endpoint{"token", "restore", withRequest(s.restoreToken), `{"user","jti"}`, `{"was"}`},
			endpoint{"token", "list", withRequest(s.listRevoked), `{"after","limit"}`, some})
	}
	if s.opts.Links != nil && s.opts.Revocations != nil {
		list = append(list,
			endpoint{"conversation", "share", withRequest(s.share), `{"id","run","expires_in"}`, `{"link","conversation","expires_at","token","path","categories","kept_until","warnings"}`},
			endpoint{"conversation", "unshare", withRequest(s.unshare), `{"id","link"}`, `{"id","link"}`},
			endpoint{"conversation", "unshare-all", withRequest(s.unshareAll), `{"id"}`, `{"id","revoked"}`})
	}
	if s.opts.Revocations != nil {
		list = append(list, endpoint{"user", "show", showUser(s.opts.Revocations), `{"user"}`, `{"user","block","tokens_revoked_before"}`})
	}
	if s.opts.Presence != nil && s.opts.Fleet != nil {
		list = append(list, endpoint{"session", "presence", withRequest(s.listPresence), `{"id","after","limit"}`, `{"members":[{"user","connections","since"}],"total","more","silent"}`})
	}
	if s.opts.ReadRuns != nil {
		list = append(list,
			endpoint{"run", "list", withRequest(s.listRuns), `{"id","state","parent","steps","nested","oldest_first","q","silent","ended_within","limit","cursor"} or {"counts":true}`, `{"runs":[],"next"} or {"open","queued","waiting","silent","failed"}`},
			endpoint{"run", "show", withRequest(s.showRun), `{"id","run","parts","cursor"}`, `{"id","state","title","questions","parts","more",…}`})
	}
	if s.opts.EndRun != nil {
		list = append(list, endpoint{"run", "end", withRequest(s.endRun), `{"id","run","state","reason"}`, `{"id","state",…}`})
	}
	if s.opts.DeleteRun != nil {
		list = append(list, endpoint{"run", "delete", withRequest(s.deleteRun), `{"id","run"}`, `{"id","conversation","deleted_steps"}`})
	}
	if s.opts.Statuses != nil {
		list = append(list, endpoint{"status", "publish", withRequest(s.publish), `{"id","status"}`, `{"seq","duplicate"}`})
	}
	if s.opts.Members != nil {
		list = append(list, endpoint{"node", "remove", withRequest(s.removeNode), `{"name"}`, `{"name"}`})
	}
	return list
}

// Start subscribes to the endpoints and returns once the server has registered them. It may be
// called only once.
func (s *Service) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.micro != nil || s.tasks.Closed() {
		return errors.New("admin service was already started or stopped: create a new one")
	}
	service, err := micro.AddService(s.nc, micro.Config{
		Name:         "admin",
		Version:      s.opts.Version,
		Description:  "manages conversations, sessions, keys, revocations and nodes, and explains access decisions",
		ErrorHandler: s.logError,

		QueueGroupDisabled: true, // see isLocalRequest
	})
	if err != nil {
		return fmt.Errorf("admin: %w", err)
	}
	group := service.AddGroup("admin")
	for _, e := range s.endpoints() {
		err := group.AddEndpoint(e.name(), s.handler(e),
			micro.WithEndpointSubject(e.subject()+".*"), // the last token is the caller's key name
			micro.WithEndpointMetadata(map[string]string{"request": e.request, "response": e.response}),
			micro.WithEndpointPendingLimits(maxPendingRequests, maxPendingBytes))
		if err != nil {
			return errors.Join(fmt.Errorf("admin endpoint %s: %w", e.subject(), err), service.Stop())
		}
	}
	if err := natsconn.Flush(ctx, s.nc, s.opts.Timeout); err != nil {
		return errors.Join(fmt.Errorf("admin: %w", err), service.Stop())
	}
	s.micro = service
	return nil
}

// Stop stops accepting requests and waits for those in progress, canceling them when ctx is
// done. It is safe to call twice or without Start.
func (s *Service) Stop(ctx context.Context) error {
	s.tasks.Close()
	s.mu.Lock()
	service := s.micro
	s.mu.Unlock()
	if service != nil {
		if err := service.Stop(); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
			s.opts.Logger.Warn("admin: service did not stop cleanly", "error", err)
		}
	}
	if err := s.tasks.Drain(ctx); err != nil {
		return fmt.Errorf("admin: requests in progress were canceled: %w", err)
	}
	return nil
}

func (s *Service) handler(e endpoint) micro.Handler {
	return micro.HandlerFunc(func(r micro.Request) {
		// Callers are in another account, so a valid reply subject is always generated by the
		// server.
		if r.Reply() != "" && !status.CanReply(r.Reply(), status.ReplyImport) {
			s.opts.Logger.Warn("admin: ignoring request whose reply subject is not an inbox", "request", e.subject(), "reply", status.Quote(r.Reply()))
			return
		}
		if !s.isLocalRequest(r) {
			return
		}
		if !s.tasks.Enter() {
			s.replyError(r, e, admin.ErrUnavailable)
			return
		}
		defer s.tasks.Leave()
		ctx, cancel := context.WithTimeout(s.tasks.Context(), s.opts.Timeout)
		defer cancel()
		ctx, known := withActor(ctx, r.Subject(), r.Headers().Get(credential.HeaderTokenHash) != "")
		if !known {
			s.replyError(r, e, admin.ErrBadRequest.Withf("the subject does not end with the name of a key"))
			return
		}
		ctx, err := s.authorize(ctx, e, r)
		if err != nil {
			s.replyError(r, e, err)
			return
		}
		reply, err := e.handle(ctx, r.Data())
		if err != nil {
			s.replyError(r, e, err)
			return
		}
		if later, ok := reply.(delayed); ok {
			s.respondLater(r, e, later)
			return
		}
		s.respond(r, e, reply)
	})
}

func (s *Service) respond(r micro.Request, e endpoint, reply any) {
	body, err := encode(reply)
	if err == nil && int64(len(body)) > s.nc.MaxPayload() {
		err = fmt.Errorf("the reply has %d bytes, the server's max_payload is %d", len(body), s.nc.MaxPayload())
	}
	if err != nil {
		s.replyError(r, e, err)
		return
	}
	if err := r.Respond(body); err != nil {
		s.opts.Logger.Warn("admin: failed to send reply", "request", e.subject(), "error", err)
	}
}

// delayed is a small reply that must not be sent before a time. Its endpoint goes on with the next request.
type delayed struct {
	reply any
	until time.Time
}

// respondLater bypasses r, which package micro reads when the handler has returned.
func (s *Service) respondLater(r micro.Request, e endpoint, later delayed) {
	inbox := r.Reply()
	send := func() {
		pause.For(s.tasks.Done(), time.Until(later.until))
		body, err := encode(later.reply)
		if err == nil && inbox != "" {
			err = s.nc.Publish(inbox, body)
		}
		if err != nil {
			s.opts.Logger.Warn("admin: failed to send reply", "request", e.subject(), "error", err)
		}
	}
	if !s.tasks.Go(send) { // ends within seconds
		send()
	}
}

// encoded is a reply that is already encoded as JSON. Unlike a json.RawMessage, it is sent
// without further escaping, which would make it larger.
type encoded []byte

func encode(reply any) ([]byte, error) {
	if body, ok := reply.(encoded); ok {
		return body, nil
	}
	return json.Marshal(reply)
}

// isLocalRequest reports whether the caller is connected to this node. Every node receives
// every request and only the caller's node replies. A queue group could route the request to a
// stalled node, because nats-server (2.15.2) does not prefer local members.
func (s *Service) isLocalRequest(r micro.Request) bool {
	info := r.Headers().Values(headerRequestInfo)
	if len(info) == 0 {
		return true // nats.conf does not share request info, which natsconf allows only on a single node
	}
	var from struct {
		Server string `json:"server"`
	}
	err := json.Unmarshal([]byte(info[len(info)-1]), &from) // the server's value is last
	return err == nil && (from.Server == "" || from.Server == s.nc.ConnectedServerName())
}

// headerRequestInfo is the header in which nats-server reports the origin of a cross-account
// request.
const headerRequestInfo = "Nats-Request-Info"

func (s *Service) replyError(r micro.Request, e endpoint, err error) {
	replyErr, hidden := toReplyError(err)
	if hidden {
		s.opts.Logger.Error("admin: request failed", "request", e.subject(), "error", err)
	}
	if err := r.Error(strconv.Itoa(replyErr.Code), oneLine(replyErr.Description), replyErr.Response()); err != nil {
		s.opts.Logger.Warn("admin: failed to send reply", "request", e.subject(), "error", err)
	}
}

func (s *Service) logError(_ micro.Service, err *micro.NATSError) {
	s.opts.Logger.Warn("admin: service error", "subject", err.Subject, "error", err.Description)
}

// oneLine replaces control characters with spaces, so that s is a valid header value.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, s)
}
