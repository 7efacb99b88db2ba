package access_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// fixture is an Access with a fake authorizer and directory. A token is a user name, optionally
// followed by a slash and any suffix.
type fixture struct {
	t *testing.T
	*access.Access

	mu            sync.Mutex      // guards the fields below
	members       map[string]bool // keyed by "<conversation> <user>"
	err           error           // if set, returned by the directory and the authorizer
	denied        *session.Denial // if set, returned by the authorizer
	lifetime      time.Duration   // grant lifetime; 0 for no expiry
	requests      []session.AccessRequest
	queries       int                                     // number of Admits calls
	afterDecision func()                                  // called between each decision and its reply
	latency       map[status.ConversationID]time.Duration // directory latency per conversation
	unavailable   status.ConversationID                   // lookups of this conversation fail
}

func newFixture(t *testing.T, change ...func(*access.Options, *access.Deps)) *fixture {
	t.Helper()
	r := &fixture{t: t, members: map[string]bool{}, latency: map[status.ConversationID]time.Duration{}}
	opts := access.Options{
		MaxTokenBytes: 100, DecisionTimeout: time.Minute, LoginTimeout: time.Minute, MaxConcurrentDecisions: 4,
		GrantChanges: limit.Rule{Value: 1000}, Idle: access.IdleOptions{}.WithDefaults(), Logger: slog.New(slog.DiscardHandler),
	}
	deps := access.Deps{Authorizer: r, Directory: r}
	for _, f := range change {
		f(&opts, &deps)
	}
	r.Access = access.New(deps, opts)
	r.Start()
	t.Cleanup(func() { r.Stop(context.Background()) })
	return r
}

func userOf(token string) status.UserID {
	user, _, _ := strings.Cut(token, "/")
	return status.UserID(user)
}

// setMember sets whether the user may access the conversation.
func (r *fixture) setMember(c status.ConversationID, user string, member bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[string(c)+" "+user] = member
}

func (r *fixture) update(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *fixture) decisions() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.requests)
}

func (r *fixture) lastRequest() session.AccessRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests[len(r.requests)-1]
}

// setLatency delays directory lookups for a conversation.
func (r *fixture) setLatency(c status.ConversationID, latency time.Duration) {
	r.update(func() { r.latency[c] = latency })
}

func (r *fixture) wait(c status.ConversationID) {
	r.mu.Lock()
	latency := r.latency[c]
	r.mu.Unlock()
	time.Sleep(latency)
}

// Admits implements access.Directory.
func (r *fixture) Admits(_ context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	r.wait(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queries++
	if c == r.unavailable {
		return false, directory.ErrUnavailable
	}
	return r.members[string(c)+" "+string(u)], r.err
}

// Categories implements access.Directory.
func (r *fixture) Categories(_ context.Context, c status.ConversationID) ([]status.Category, error) {
	r.wait(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	return []status.Category{"engine", "tool"}, r.err
}

// Decide implements access.Authorizer.
func (r *fixture) Decide(_ context.Context, login session.Login, request session.AccessRequest) (*session.Grant, error) {
	r.mu.Lock()
	after := r.afterDecision
	r.mu.Unlock()
	if after != nil {
		defer after()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, request)
	switch {
	case r.denied != nil:
		return nil, r.denied
	case r.err != nil:
		return nil, r.err
	case slices.Contains(request.Want, r.unavailable):
		return nil, directory.ErrUnavailable
	}
	user := userOf(login.Token)
	claims := jwt.NewUserClaims("U")
	claims.Name = string(user)
	if r.lifetime > 0 {
		claims.Expires = time.Now().Add(r.lifetime).Unix()
	}
	claims.Sub.Allow.Add("_INBOX.>")
	for _, c := range append(slices.Clone(request.Want), request.Join) {
		if r.members[string(c)+" "+string(user)] {
			claims.Sub.Allow.Add(status.ConversationSubjects(c))
		}
	}
	return session.GrantOf(claims)
}

// fakeClient is an access.Client that records the calls it receives.
type fakeClient struct {
	fixture       *fixture
	id            uint64
	token         string
	cred          *access.Credential
	ctx           context.Context
	failureResult limit.Result // returned by CheckFailures
	likely        []status.ConversationID

	mu              sync.Mutex // guards the fields below
	grant           *session.Grant
	closed          []clienterr.CloseReason
	used            map[status.ConversationID]struct{}
	categoryUpdates []status.ConversationID
	dryRunHits      []limit.Result
	failed          int
}

func (r *fixture) newClient(id uint64, token string) *fakeClient {
	return &fakeClient{fixture: r, id: id, token: token, ctx: r.t.Context(), used: map[status.ConversationID]struct{}{}}
}

// login logs in and attaches.
func (b *fakeClient) login(join status.ConversationID) error {
	cred, err := b.fixture.Access.Login(b.ctx, b, b.id, b, b.Login(), join)
	if err != nil {
		return err
	}
	b.attach(cred)
	return nil
}

func (b *fakeClient) attach(cred *access.Credential) {
	b.mu.Lock()
	b.cred = cred
	b.mu.Unlock()
	cred.Attach(b)
	b.ApplyGrant()
}

// mustLogin logs in a new client and fails the test on error.
func (r *fixture) mustLogin(id uint64, token string) *fakeClient {
	r.t.Helper()
	b := r.newClient(id, token)
	testkit.Must(r.t, b.login(""))
	return b
}

func (b *fakeClient) join(c status.ConversationID) error {
	if r := b.fixture.RequestJoin(b.ctx, b, c, userOf(b.token), b.cred, false); r.IsRefused() {
		return errors.New(r.Reason)
	}
	return b.cred.Join(b.ctx, b, c, false)
}

func (b *fakeClient) use(c status.ConversationID) {
	b.mu.Lock()
	b.used[c] = struct{}{}
	b.mu.Unlock()
	b.cred.Touch(c)
}

func (b *fakeClient) covers(c status.ConversationID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.grant != nil && b.grant.Covers(c)
}

// closeReason returns the reason for the first Close call, or "" if the client is open.
func (b *fakeClient) closeReason() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.closed) == 0 {
		return ""
	}
	return b.closed[0].Reason
}

// ApplyGrant implements access.Client.
func (b *fakeClient) ApplyGrant() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.cred.Grant()
	if g == nil {
		return false
	}
	b.grant = g
	return true
}

func (b *fakeClient) Close(reason clienterr.CloseReason) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = append(b.closed, reason)
}

func (b *fakeClient) AddActiveConversations(used map[status.ConversationID]struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.Copy(used, b.used)
}

func (b *fakeClient) LikelyConversations(status.UserID) []status.ConversationID { return b.likely }

func (b *fakeClient) SetCategories(c status.ConversationID, _ []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.categoryUpdates = append(b.categoryUpdates, c)
}

func (b *fakeClient) Login() session.Login     { return session.Login{Token: b.token} }
func (b *fakeClient) Context() context.Context { return b.ctx }

func (b *fakeClient) RecordDryRunHit(v limit.Result) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dryRunHits = append(b.dryRunHits, v)
}

// CheckFailures implements access.FailureLimiter.
func (b *fakeClient) CheckFailures() limit.Result { return b.failureResult }

// RecordFailure implements access.FailureLimiter.
func (b *fakeClient) RecordFailure() { b.failed++ }
