package clientconn_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a hub on a real embedded server, with authorization and a directory that the test
// controls. A token is a user name, optionally followed by a slash and any text.
type fixture struct {
	t           testing.TB
	hub         *clientconn.Hub
	access      *access.Access
	engine      *engine.Engine
	ingest      *nats.Conn
	checkpoints *checkpoint.Store
	audit       *audit.Recorder
	log         *logtest.Log
	operator    nkeys.KeyPair

	mu             sync.Mutex // guards the fields below
	members        map[string]bool
	categories     []status.Category
	denial         *session.Denial       // if set, every decision is this denial
	editClaims     func(*jwt.UserClaims) // if set, applied to every grant
	decisions      int                   // number of decisions made
	presenceEvents []string              // recorded joins and leaves
	replayDelay    time.Duration         // delay before each replay
}

// slowRepair delays replays by the fixture's replayDelay.
type slowRepair struct {
	fanout.StreamReader
	fixture *fixture
}

// Replay implements fanout.StreamReader.
func (r slowRepair) Replay(subject string, place streampos.Position) fanout.Replay {
	var delay time.Duration
	r.fixture.set(func() { delay = r.fixture.replayDelay })
	time.Sleep(delay)
	return r.StreamReader.Replay(subject, place)
}

func newFixture(t testing.TB, change ...func(*clientconn.Options, *clientconn.Deps)) *fixture {
	t.Helper()
	r := &fixture{t: t, log: &logtest.Log{}, members: map[string]bool{}, categories: status.DefaultCategories()}
	server := enginetest.Options(t)
	r.operator, r.engine = server.Keys.Operator, enginetest.Start(t, server)
	connect := func(p natsconf.Component) *nats.Conn { return enginetest.Connect(t, r.engine, p) }
	r.ingest = connect(natsconf.ComponentBroadcaster)
	logger := slog.New(slog.NewTextHandler(r.log, nil))

	r.access = access.New(access.Deps{Authorizer: r, Directory: r}, access.Options{
		MaxTokenBytes: 100, DecisionTimeout: testkit.WaitLimit, LoginTimeout: testkit.WaitLimit, MaxConcurrentDecisions: 4,
		GrantChanges: limit.Rule{Value: 1000}, Idle: access.IdleOptions{}.WithDefaults(), Logger: logger,
	})
	r.access.Start()
	t.Cleanup(func() { r.access.Stop(context.Background()) })
	reader := history.NewReader(connect(natsconf.ComponentFanout))
	f := fanout.New(connect(natsconf.ComponentFanout), slowRepair{historyadapter.StreamReader{Reader: reader, ReplayReader: reader}, r}, fanout.Options{CheckEvery: time.Hour})
	testkit.Must(t, f.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, f.Stop(context.Background())) })
	requests := relay.New(connect(natsconf.ComponentGateway), r.engine.Node(), testkit.WaitLimit, logger)
	testkit.Must(t, requests.Start())
	t.Cleanup(func() { testkit.Must(t, requests.Stop()) })
	var err error
	r.checkpoints, err = checkpoint.New(checkpoint.Options{})
	testkit.Must(t, err)

	r.audit, err = audit.New(connect(natsconf.ComponentAudit), audit.Options{Window: 10 * time.Millisecond, FlushTimeout: testkit.WaitLimit})
	testkit.Must(t, err)
	testkit.Must(t, r.audit.Start(t.Context()))
	t.Cleanup(func() { _ = r.audit.Stop(context.Background()) })

	deps := clientconn.Deps{Access: r.access, Fanout: f, Relay: requests, Checkpoints: r.checkpoints, Presence: r, Audit: r.audit}
	limits := limit.DefaultOptions()
	limits.CountWildcards = true
	limits.Categories.Value = 50 // high enough for unrelated tests
	opts := clientconn.Options{
		Limits: limits, MaxQueueBytes: 1 << 20, WriteTimeout: testkit.WaitLimit, MaxRequests: 2,
		SettleTimeout: time.Hour, AckInterval: time.Millisecond, CloseSpread: time.Millisecond, Logger: logger,
	}
	for _, f := range change {
		f(&opts, &deps)
	}
	r.hub = clientconn.NewHub(deps, opts)
	r.hub.Start()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
		defer cancel()
		testkit.Must(t, r.hub.Stop(ctx))
	})
	return r
}

// withLimits returns a fixture option that changes the limits.
func withLimits(set func(*limit.Options)) func(*clientconn.Options, *clientconn.Deps) {
	return func(o *clientconn.Options, _ *clientconn.Deps) {
		set(&o.Limits)
		o.Limits = o.Limits.WithDefaults()
	}
}

// set calls f with the fixture's lock held.
func (r *fixture) set(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// addMember makes the user a member of the conversations.
func (r *fixture) addMember(user string, conversations ...string) {
	r.set(func() {
		for _, c := range conversations {
			r.members[c+" "+user] = true
		}
	})
}

// removeMember removes the user from the conversation and reports the change.
func (r *fixture) removeMember(user, conversation string) {
	r.set(func() { delete(r.members, conversation+" "+user) })
	r.access.Changed(status.ConversationID(conversation))
}

func (r *fixture) decisionCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.decisions
}

func (r *fixture) presenceLog() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.presenceEvents)
}

// store puts a status into the stream.
func (r *fixture) store(conversation, category, text string) {
	r.t.Helper()
	_, err := r.ingest.Request("ingest."+conversation+"."+category, []byte(text), testkit.WaitLimit)
	testkit.Must(r.t, err)
}

// Admits implements access.Directory.
func (r *fixture) Admits(_ context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.members[string(c)+" "+string(u)], nil
}

// Categories implements access.Directory.
func (r *fixture) Categories(context.Context, status.ConversationID) ([]status.Category, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.categories, nil
}

// Decide implements access.Verdicts.
func (r *fixture) Decide(_ context.Context, login session.Login, ask session.AccessRequest) (*session.Grant, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.decisions++
	if r.denial != nil {
		return nil, r.denial
	}
	user, _, _ := strings.Cut(login.Token, "/")
	return r.grantLocked(user, append(slices.Clone(ask.Want), ask.Join)...)
}

func (r *fixture) grantLocked(user string, want ...status.ConversationID) (*session.Grant, error) {
	claims := jwt.NewUserClaims("of a test")
	claims.Name = user
	claims.Sub.Allow.Add("_INBOX.>")
	claims.Pub.Allow.Add(status.GatewayToken)
	for _, c := range want {
		if r.members[string(c)+" "+user] {
			claims.Sub.Allow.Add(status.ConversationSubjects(c), status.PresenceSubject(c))
			claims.Pub.Allow.Add("edge." + string(c) + ".*")
		}
	}
	if r.editClaims != nil {
		r.editClaims(claims)
	}
	return session.GrantOf(claims)
}

// Join implements clientconn.Presence.
func (r *fixture) Join(c status.ConversationID, u status.UserID, id uint64) {
	r.recordPresence("join", c, u, id)
}

// Leave implements clientconn.Presence.
func (r *fixture) Leave(c status.ConversationID, u status.UserID, id uint64) {
	r.recordPresence("leave", c, u, id)
}

func (r *fixture) recordPresence(kind string, c status.ConversationID, u status.UserID, id uint64) {
	r.set(func() { r.presenceEvents = append(r.presenceEvents, fmt.Sprintf("%s %s %s %d", kind, c, u, id)) })
}
