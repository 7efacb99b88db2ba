package gateway_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http/httptest.(*Server).goServe.func1"))
}

// shortLifetime is the lifetime of a token or grant whose expiry a test waits for. JWT expiry
// is truncated to seconds, and a login can take seconds on a busy machine.
const shortLifetime = 5 * time.Second

// fixture is a gateway on a real embedded server, with a callout that the test controls.
type fixture struct {
	t            testing.TB
	engine       *engine.Engine
	gateway      *gateway.Gateway
	calloutConns *calloutconn.Dialer
	sessions     *session.Registry
	fanout       *fanout.Fanout
	callout      *fakeCallout
	members      *fakeDirectory
	ingest       *nats.Conn
	edge         *nats.Conn
	url          string // ws://…
	log          *logtest.Log
	upstream     *nats.Conn

	presence    *presenceRecorder
	checkpoints *checkpoint.Store
	reads       *faultyRepair
	audit       *audit.Recorder
	keys        *keys.Set
}

// longAuthTimeoutConfig raises the login timeout, because the default 2 s is too short on a
// busy machine.
var longAuthTimeoutConfig = fmt.Appendf(nil, "authorization { timeout: %.0f }\n", testkit.WaitLimit.Seconds())

func newFixture(t testing.TB, opts gateway.Options, change ...func(*gateway.Deps)) *fixture {
	t.Helper()
	dir := t.TempDir()
	set, err := keys.Load(dir)
	testkit.Must(t, err)
	e, err := engine.New(engine.Options{Config: longAuthTimeoutConfig, LineBytes: calloutconn.MaxConnectLineBytes(cmp.Or(opts.MaxControlLineBytes, gateway.DefaultOptions().MaxControlLineBytes), false), StoreDir: dir, Listen: addresstest.Free(t), Keys: set})
	testkit.Must(t, err)
	testkit.Must(t, e.Start(t.Context()))
	t.Cleanup(func() { _ = e.Stop(context.Background()) })
	connect := func(p natsconf.Component) *nats.Conn {
		nc, err := e.Connect(p)
		testkit.Must(t, err)
		return nc
	}
	r := &fixture{t: t, engine: e, log: &logtest.Log{}, ingest: connect(natsconf.ComponentBroadcaster), edge: connect(natsconf.ComponentEdge)}
	r.members = &fakeDirectory{membership: map[status.ConversationID]map[status.UserID]bool{}}
	r.presence = &presenceRecorder{}
	r.keys = set
	r.audit, err = audit.New(connect(natsconf.ComponentAudit), audit.Options{Window: 10 * time.Millisecond, FlushTimeout: testkit.WaitLimit})
	testkit.Must(t, err)
	testkit.Must(t, r.audit.Start(t.Context()))
	t.Cleanup(func() { _ = r.audit.Stop(context.Background()) })
	registry := session.NewRegistry()
	r.sessions = registry
	issuer, err := set.Issuer.PublicKey()
	testkit.Must(t, err)
	r.calloutConns = calloutconn.New(e, registry, calloutconn.Options{Authority: session.Authority{Issuer: issuer, Account: natsconf.AccountStatus}})
	r.callout = newCallout(t, connect(natsconf.ComponentCallout), set, registry, r.members)
	r.upstream = connect(natsconf.ComponentFanout)
	reader := history.NewReader(connect(natsconf.ComponentFanout))
	r.reads = &faultyRepair{StreamReader: historyadapter.StreamReader{Reader: reader, ReplayReader: reader}}
	// The default recovery timeout would slow the tests down, and a periodic check would hide a
	// lost delivery.
	r.fanout = fanout.New(r.upstream, r.reads, fanout.Options{Patience: time.Second, CheckEvery: time.Hour})
	testkit.Must(t, r.fanout.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, r.fanout.Stop(context.Background())) })
	opts.Limits = withHighLimits(opts.Limits)
	if opts.VerdictTimeout == 0 {
		opts.VerdictTimeout = testkit.WaitLimit // the default is too short on a busy machine
	}
	if opts.RequestTimeout == 0 {
		opts.RequestTimeout = time.Hour // the default would end a stuck request within the wait limit
	}
	if opts.PingInterval == 0 {
		opts.PingInterval = time.Hour // a test client answers pings only while it reads
	}
	if opts.CloseSpread == 0 {
		opts.CloseSpread = time.Millisecond
	}
	opts.Logger = slog.New(slog.NewTextHandler(r.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	r.checkpoints, err = checkpoint.New(checkpoint.Options{ResubscribeWithin: time.Hour}) // a slow test is no late client
	testkit.Must(t, err)
	deps := gateway.Deps{
		Verdicts: r.callout, Links: r.calloutConns, Directory: r.members, Fanout: r.fanout, Requests: connect(natsconf.ComponentGateway), Node: r.engine.Node(),
		Presence: r.presence, Audit: r.audit, Marks: r.checkpoints,
	}
	for _, f := range change {
		f(&deps)
	}
	r.gateway, err = gateway.New(deps, opts)
	testkit.Must(t, err)
	testkit.Must(t, r.gateway.Start(t.Context()))
	routes := http.NewServeMux()
	routes.Handle("/", r.gateway)
	routes.Handle("/v1/", r.gateway.API())
	server := httptest.NewServer(routes)
	r.url = "ws" + strings.TrimPrefix(server.URL, "http")
	t.Cleanup(func() {
		server.Close()
		ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
		defer cancel()
		testkit.Must(t, r.gateway.Stop(ctx))
	})
	return r
}

// withHighLimits sets the unset limits high enough that unrelated tests never reach them. Wildcards
// count, so that a test can reach a low limit with one.
func withHighLimits(o limit.Options) limit.Options {
	for rule, value := range map[*limit.Rule]int{
		&o.Categories: 10_000, &o.SubscriptionChanges: 10_000, &o.GrantChanges: 10_000, &o.Operations: 100_000,
		&o.ConnectionsPerUser: 100_000, &o.ConnectionsPerAddress: 100_000,
		&o.FailedLogins: 1_000, &o.UpgradesPerAddress: 1_000_000, &o.Upgrades: 1_000_000,
	} {
		rule.Value = cmp.Or(rule.Value, value)
	}
	o.CountWildcards = true
	return o
}

// store puts a status into the stream.
func (r *fixture) store(conversation, category, text string) {
	r.t.Helper()
	_, err := r.ingest.Request("ingest."+conversation+"."+category, fmt.Appendf(nil, `{"text":%q}`, text), testkit.WaitLimit)
	testkit.Must(r.t, err)
}

// storeWithoutRepublish stores a status that the stream does not republish, to simulate a lost
// message.
func (r *fixture) storeWithoutRepublish(conversation, category, text string) {
	r.t.Helper()
	nc, err := r.engine.Connect(natsconf.ComponentStreams)
	testkit.Must(r.t, err)
	defer nc.Close()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(r.t, err)
	stream, err := js.Stream(r.t.Context(), engine.StreamStatus)
	testkit.Must(r.t, err)
	config := stream.CachedInfo().Config
	silent := config
	silent.RePublish = nil
	_, err = js.UpdateStream(r.t.Context(), silent)
	testkit.Must(r.t, err)
	r.store(conversation, category, text)
	_, err = js.UpdateStream(r.t.Context(), config)
	testkit.Must(r.t, err)
}

// handleJoin replies to edge.<c>.join.<user>.<node> with the <user> token of the subject.
func (r *fixture) handleJoin() {
	r.t.Helper()
	_, err := r.edge.Subscribe("edge.*.*.*.*", func(m *nats.Msg) {
		_ = m.Respond([]byte(strings.Split(m.Subject, ".")[3]))
	})
	testkit.Must(r.t, err)
	testkit.Must(r.t, r.edge.FlushTimeout(testkit.WaitLimit))
}

// faultyRepair reads the stream, or fails with errors injected by the test.
type faultyRepair struct {
	searches sync.RWMutex // a test locks it to delay them
	historyadapter.StreamReader
	mu          sync.Mutex
	replayErr   error
	positionErr error
}

// failAll makes both replays and position lookups fail with err.
func (r *faultyRepair) failAll(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replayErr, r.positionErr = err, err
}

func (r *faultyRepair) LastSequences(ctx context.Context, subjects ...string) (map[string]uint64, uint64, error) {
	r.mu.Lock()
	err := r.positionErr
	r.mu.Unlock()
	if err != nil {
		return nil, 0, err
	}
	return r.StreamReader.LastSequences(ctx, subjects...)
}

func (r *faultyRepair) failReplays(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replayErr = err
}

func (r *faultyRepair) Replay(subject string, place streampos.Position) fanout.Replay {
	return faultyReplay{r.StreamReader.Replay(subject, place), r}
}

func (r *faultyRepair) RecoverGap(subject string, place streampos.Position) fanout.Replay {
	return faultyReplay{r.StreamReader.RecoverGap(subject, place), r}
}

func (r *faultyRepair) Search(subject string, place streampos.Position, rewind recovery.Rewind) recovery.Search {
	r.searches.RLock()
	defer r.searches.RUnlock()
	return r.StreamReader.Search(subject, place, rewind)
}

type faultyReplay struct {
	fanout.Replay
	repair *faultyRepair
}

func (r faultyReplay) Next(ctx context.Context) (fanout.Page, error) {
	r.repair.mu.Lock()
	err := r.repair.replayErr
	r.repair.mu.Unlock()
	if err != nil {
		return fanout.Page{}, err
	}
	return r.Replay.Next(ctx)
}

// fakeDirectory is an in-memory directory.
type fakeDirectory struct {
	mu         sync.Mutex
	membership map[status.ConversationID]map[status.UserID]bool
	err        error

	categories []status.Category // nil means the default categories
}

func (m *fakeDirectory) Admits(_ context.Context, c status.ConversationID, u status.UserID) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.membership[c][u], m.err
}

func (m *fakeDirectory) Categories(context.Context, status.ConversationID) ([]status.Category, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.categories != nil {
		return m.categories, nil
	}
	return status.DefaultCategories(), nil
}

func (m *fakeDirectory) set(c status.ConversationID, u status.UserID, isMember bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.membership[c] == nil {
		m.membership[c] = map[status.UserID]bool{}
	}
	m.membership[c][u] = isMember
}

// fakeCallout is a configurable auth callout. A token is "<user>" or "<user>/<anything>". The
// grant covers the user's conversations, unless the grant or deny hooks override it.
type fakeCallout struct {
	keys    *keys.Set
	members *fakeDirectory
	subject string // subject of the JWTs issued in process

	mu       sync.Mutex
	silent   bool // leave the server's requests to another responder
	calls    int
	grant    func(user string, claims *jwt.UserClaims)
	deny     func(user string) *session.Denial
	lifetime time.Duration
	hold     chan struct{} // if set, each decision waits on it
	hosts    []string
	onDecide func() func() // called before each decision; its result is called after
}

func newCallout(t testing.TB, nc *nats.Conn, set *keys.Set, registry *session.Registry, m *fakeDirectory) *fakeCallout {
	t.Helper()
	c := &fakeCallout{lifetime: time.Hour, keys: set, members: m}
	user, err := nkeys.CreateUser()
	testkit.Must(t, err)
	c.subject, err = user.PublicKey()
	testkit.Must(t, err)
	_, err = nc.Subscribe("$SYS.REQ.USER.AUTH", func(msg *nats.Msg) {
		c.mu.Lock()
		silent := c.silent
		c.mu.Unlock()
		if silent {
			return
		}
		go func() {
			req, err := jwt.DecodeAuthorizationRequestClaims(string(msg.Data))
			if err != nil {
				return
			}
			key := session.Key{ServerID: req.Server.ID, ClientID: req.ClientInformation.ID}
			ask, ok := registry.Ask(key)
			resp := jwt.NewAuthorizationResponseClaims(req.UserNkey)
			resp.Audience = req.Server.ID
			userJWT, denial := "", &session.Denial{Reason: "no session", Final: true}
			if ok {
				userJWT, denial = c.decide(req.UserNkey, req.ClientInformation.Host, req.ConnectOptions.Token, ask)
			}
			if denial != nil {
				registry.Deny(key, denial)
				resp.Error = denial.Reason
			} else {
				registry.Grant(key, userJWT)
				resp.Jwt = userJWT
			}
			if signed, err := resp.Encode(set.Issuer); err == nil {
				_ = msg.Respond([]byte(signed))
			}
		}()
	})
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	return c
}

// Decide makes the same decision in process that the callout would make through the server.
func (c *fakeCallout) Decide(_ context.Context, login session.Login, ask session.AccessRequest) (*session.Grant, error) {
	userJWT, denial := c.decide(c.subject, login.Remote.Addr().Unmap().String(), login.Token, ask)
	if denial != nil {
		return nil, denial
	}
	issuer, err := c.keys.Issuer.PublicKey()
	if err != nil {
		return nil, err
	}
	return session.Authority{Issuer: issuer, Account: natsconf.AccountStatus}.Grant(userJWT, time.Now())
}

func (c *fakeCallout) decide(userNkey, host, token string, ask session.AccessRequest) (string, *session.Denial) {
	c.mu.Lock()
	c.calls++
	c.hosts = append(c.hosts, host)
	hold, deny, grant, lifetime, around := c.hold, c.deny, c.grant, c.lifetime, c.onDecide
	c.mu.Unlock()
	if around != nil {
		defer around()()
	}
	if hold != nil {
		<-hold
	}
	user, _, _ := strings.Cut(token, "/")
	if deny != nil {
		if d := deny(user); d != nil {
			return "", d
		}
	}
	claims := jwt.NewUserClaims(userNkey)
	claims.Name = user
	claims.Audience = "STATUS"
	claims.Expires = time.Now().Add(lifetime).Unix()
	claims.Subs = 64
	claims.AllowedConnectionTypes = jwt.StringList{jwt.ConnectionTypeInProcess}
	claims.Sub.Allow = jwt.StringList{"_INBOX.>"}
	claims.Pub.Allow = jwt.StringList{"gateway.token", status.GatewayOptions, "gateway.subscriptions"}
	for _, id := range append(ask.Want, ask.Join) {
		in, _ := c.members.Admits(context.Background(), id, status.UserID(user))
		if !in && id == ask.Join && id != "" {
			return "", &session.Denial{Reason: fmt.Sprintf("conversation %q is not found or not yours", id), Final: true}
		}
		if in {
			claims.Sub.Allow.Add(status.ConversationSubjects(id), status.PresenceSubject(id))
			for _, verb := range status.EdgeVerbs() {
				claims.Pub.Allow.Add(status.EdgeSubject(id, verb))
			}
		}
	}
	if grant != nil {
		grant(user, claims)
	}
	signed, err := claims.Encode(c.keys.Issuer)
	if err != nil {
		return "", &session.Denial{Reason: err.Error()}
	}
	return signed, nil
}

func (c *fakeCallout) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls
}

func (c *fakeCallout) set(change func(*fakeCallout)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c)
}

// testClient is a raw WebSocket client for the NATS protocol, so that tests can see every byte.
type testClient struct {
	t           testing.TB
	conn        net.Conn
	in          *bufio.Reader
	buf         bytes.Buffer // protocol bytes not yet read
	closeCode   ws.StatusCode
	closeReason string
	autoPong    bool // answer pings
}

func (r *fixture) dial() *testClient {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), testkit.WaitLimit)
	defer cancel()
	conn, br, _, err := ws.Dialer{}.Dial(ctx, r.url)
	testkit.Must(r.t, err)
	if br == nil {
		br = bufio.NewReader(conn)
	}
	b := &testClient{t: r.t, conn: conn, in: br, autoPong: true}
	r.t.Cleanup(func() { _ = conn.Close() })
	b.expect("INFO {")
	return b
}

// login dials and connects with the token as auth_token.
func (r *fixture) login(token string) *testClient {
	r.t.Helper()
	b := r.dial()
	b.connect(map[string]any{"auth_token": token})
	return b
}

func (b *testClient) connect(extra map[string]any) {
	b.t.Helper()
	o := map[string]any{"headers": true, "no_responders": true, "protocol": 1, "lang": "test", "name": "b"}
	maps.Copy(o, extra)
	body, err := json.Marshal(o)
	testkit.Must(b.t, err)
	b.send("CONNECT " + string(body))
	b.send("PING")
	b.expect("PONG")
}

// send writes lines as one masked frame.
func (b *testClient) send(lines ...string) {
	b.t.Helper()
	b.sendRaw([]byte(strings.Join(lines, "\r\n") + "\r\n"))
}

func (b *testClient) sendRaw(p []byte) {
	b.t.Helper()
	testkit.Must(b.t, ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewBinaryFrame(append([]byte(nil), p...)))))
}

// readLine returns the next protocol line, followed by a tab and the payload if it is a
// message. If the socket was closed, it returns "" and sets closeCode and closeReason.
func (b *testClient) readLine() string {
	b.t.Helper()
	for {
		if line, ok := b.popOperation(); ok {
			return line
		}
		testkit.Must(b.t, b.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit)))
		h, err := ws.ReadHeader(b.in)
		if err == io.EOF || err != nil && strings.Contains(err.Error(), "reset") {
			return ""
		}
		testkit.Must(b.t, err)
		body := make([]byte, h.Length)
		_, err = io.ReadFull(b.in, body)
		testkit.Must(b.t, err)
		switch h.OpCode {
		case ws.OpClose:
			b.closeCode, b.closeReason = ws.ParseCloseFrameData(body)
			if b.closeReason != "" {
				b.closeReason = withoutCode(b.t, b.closeReason)
			}
			return ""
		case ws.OpPing:
			if b.autoPong {
				testkit.Must(b.t, ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewPongFrame(body))))
			}
		case ws.OpPong:
			return "ws pong " + string(body)
		default:
			b.buf.Write(body)
		}
	}
}

// answerPings responds to pings and does nothing else, like a frozen browser tab.
func (b *testClient) answerPings() {
	for {
		h, err := ws.ReadHeader(b.in)
		if err != nil || h.Length > 125 {
			return
		}
		body := make([]byte, h.Length)
		if _, err := io.ReadFull(b.in, body); err != nil {
			return
		}
		if h.OpCode == ws.OpPing {
			_ = ws.WriteFrame(b.conn, ws.MaskFrame(ws.NewPongFrame(body)))
		}
	}
}

// popOperation removes one complete operation from the receive buffer.
func (b *testClient) popOperation() (string, bool) {
	all := b.buf.Bytes()
	end := bytes.Index(all, []byte("\r\n"))
	if end < 0 {
		return "", false
	}
	line := string(all[:end])
	size := end + 2
	if strings.HasPrefix(line, "MSG ") || strings.HasPrefix(line, "HMSG ") {
		fields := strings.Fields(line)
		n := 0
		_, err := fmt.Sscan(fields[len(fields)-1], &n)
		testkit.Must(b.t, err)
		if len(all) < size+n+2 {
			b.t.Fatalf("incomplete operation on the wire: %q", all)
		}
		line += "\t" + string(all[size:size+n])
		size += n + 2
	}
	b.buf.Next(size)
	if strings.HasPrefix(line, "-ERR") && line != "-ERR 'Unknown Protocol Operation'" {
		line = withoutCode(b.t, line)
	}
	return line, true
}

// expect reads one line and checks its prefix.
func (b *testClient) expect(prefix string) string {
	b.t.Helper()
	line := b.readLine()
	if !strings.HasPrefix(line, prefix) || line == "" && prefix != "" {
		b.t.Fatalf("got %.300q (closed %d %q), want %q", line, b.closeCode, b.closeReason, prefix)
	}
	return line
}

// expectMsg reads one MSG or HMSG and checks that its arguments start with rest.
func (b *testClient) expectMsg(rest string) string {
	b.t.Helper()
	line := b.readLine()
	if !strings.HasPrefix(strings.TrimPrefix(line, "H"), "MSG "+rest) {
		b.t.Fatalf("got %.300q (closed %d %q), want a message on %q", line, b.closeCode, b.closeReason, rest)
	}
	return line
}

// expectClosed reads until the socket closes, checks the close code and returns the -ERR lines
// received.
func (b *testClient) expectClosed(code ws.StatusCode) []string {
	b.t.Helper()
	var errs []string
	for {
		line := b.readLine()
		if line == "" {
			break
		}
		if strings.HasPrefix(line, "-ERR") {
			errs = append(errs, line)
		}
	}
	if b.closeCode != code {
		b.t.Fatalf("closed with %d %q after %q, want %d", b.closeCode, b.closeReason, errs, code)
	}
	return errs
}

// sub subscribes and returns when it has taken effect.
func (b *testClient) sub(subject, sid string) {
	b.t.Helper()
	b.send("SUB "+subject+" "+sid, "PING")
	b.expect("PONG")
}

func newReader(c net.Conn) *bufio.Reader { return bufio.NewReader(c) }

// newHTTPServer starts a server that is closed when the test ends.
func newHTTPServer(t testing.TB, h http.Handler) *httptest.Server {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server
}
