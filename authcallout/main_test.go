package authcallout_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// tokenSecret signs the tests' tokens.
var tokenSecret = []byte("a secret of tests, 32 bytes long")

// fixture is a real server and a callout service, wired as in package app.
type fixture struct {
	engine   *engine.Engine
	keys     *keys.Set
	sessions *session.Registry
	service  *authcallout.Service
}

// fixtureOptions customizes a fixture.
type fixtureOptions struct {
	verifier  authcallout.Verifier
	directory authcallout.Directory
	revoked   authcallout.Revocations
	opts      authcallout.Options
	encrypted bool   // encrypt callout requests
	native    string // host:port of the server's own WebSocket listener
	named     *authcallout.NamedKeys
}

func startEngine(tb testing.TB, s fixtureOptions) (*engine.Engine, *keys.Set) {
	tb.Helper()
	dir := tb.TempDir()
	set, err := keys.Load(dir)
	if err != nil {
		tb.Fatal(err)
	}
	conf := withLongAuthTimeout(string(statuswire.DefaultNATSConfig()))
	if s.encrypted {
		xkey, err := set.XKey.PublicKey()
		if err != nil {
			tb.Fatal(err)
		}
		conf = strings.Replace(conf, "issuer: $ISSUER_KEY", "issuer: $ISSUER_KEY, xkey: "+xkey, 1)
	}
	if s.native != "" {
		conf += fmt.Sprintf("\nwebsocket { listen: %q, no_tls: true }\n", s.native)
	}
	e, err := engine.New(engine.Options{
		Config: []byte(conf), Listen: addresstest.Free(tb), StoreDir: dir, Keys: set, NativeWebSocket: s.native != "",
	})
	if err != nil {
		tb.Fatal(err)
	}
	if err := e.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, e.Stop) })
	return e, set
}

func start(tb testing.TB, s fixtureOptions) *fixture {
	tb.Helper()
	r := &fixture{sessions: session.NewRegistry()}
	r.engine, r.keys = startEngine(tb, s)
	nc, err := r.engine.Connect(natsconf.ComponentCallout)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(nc.Close)
	r.service = r.serve(tb, nc, s)
	return r
}

// The default 2 s authorization timeout is too short on a busy machine. The test server waits
// serverTimeout for the callout, whose own timeout defaults to calloutTimeout. Operations that
// should be immediate must finish within testkit.WaitLimit.
const (
	serverTimeout  = 3 * testkit.WaitLimit
	calloutTimeout = 2 * testkit.WaitLimit
)

func withLongAuthTimeout(natsConf string) string {
	return strings.Replace(natsConf, "  timeout: 2\n", fmt.Sprintf("  timeout: %d\n", int(serverTimeout.Seconds())), 1)
}

// serve starts a callout service on nc.
func (r *fixture) serve(tb testing.TB, nc *nats.Conn, s fixtureOptions) *authcallout.Service {
	tb.Helper()
	if s.verifier == nil {
		s.verifier = verifier(tb)
	}
	if s.directory == nil {
		s.directory = fakeDirectory{}
	}
	if s.opts.Timeout == 0 {
		s.opts.Timeout = calloutTimeout
	}
	deps := authcallout.Deps{
		ServerID: r.engine.ServerID, Issuer: r.keys.Issuer, Sessions: r.sessions,
		Verifier: s.verifier, Directory: s.directory, Revocations: s.revoked,
	}
	deps.Named = s.named
	if r.engine.SealsCallouts() {
		deps.XKey = r.keys.XKey
	}
	service, err := authcallout.New(nc, deps, s.opts)
	if err != nil {
		tb.Fatal(err)
	}
	if err := service.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, service.Stop) })
	return service
}

func verifier(tb testing.TB) authcallout.Verifier {
	tb.Helper()
	v, err := identity.New(identity.SharedSecret(tokenSecret))
	if err != nil {
		tb.Fatal(err)
	}
	return v
}

func stop(tb testing.TB, stop func(context.Context) error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	if err := stop(ctx); err != nil {
		tb.Error(err)
	}
}

// fakeDirectory is a directory in which alice owns c1 and c2, and bob owns c3 and is a member
// of c2. The ids "broken", "slow" and "panic" trigger failures.
type fakeDirectory struct{}

func (fakeDirectory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	switch id {
	case "c1":
		return user == "alice", nil
	case "c2":
		return user == "alice" || user == "bob", nil
	case "c3":
		return user == "bob", nil
	case "broken":
		return false, fmt.Errorf("dial 10.0.0.7:5432: %w", directory.ErrUnavailable)
	case "slow":
		<-ctx.Done()
		return false, ctx.Err()
	case "panic":
		panic("no such table")
	}
	return strings.HasPrefix(string(id), "many") && user == "alice", nil
}

func (fakeDirectory) OfUser(_ context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	ids := map[status.UserID][]status.ConversationID{"alice": {"c1", "c2"}, "bob": {"c2", "c3"}}[user]
	return ids[:min(limit, len(ids))], nil
}

// token issues an application token for the user.
func token(tb testing.TB, user status.UserID, ttl time.Duration) string {
	tb.Helper()
	t, err := identity.Issue(tokenSecret, user, ttl, time.Now())
	if err != nil {
		tb.Fatal(err)
	}
	return t
}

// parseGrant converts a user JWT to a grant as the gateway does.
func (r *fixture) parseGrant(userJWT string) (*session.Grant, error) {
	issuer, err := r.keys.Issuer.PublicKey()
	if err != nil {
		return nil, err
	}
	return session.Authority{Issuer: issuer, Account: natsconf.AccountStatus}.Grant(userJWT, time.Now())
}

// loginResult is the outcome of a login over a callout connection.
type loginResult struct {
	reply   string // reply to CONNECT and PING: "PONG" or an -ERR line
	jwt     string
	denial  *session.Denial
	elapsed time.Duration
}

var clientAddr = netip.MustParseAddrPort("203.0.113.9:5555")

// connect opens a callout connection, sends CONNECT with the fields and returns the outcome.
func (r *fixture) connect(tb testing.TB, request session.AccessRequest, fields map[string]string) loginResult {
	tb.Helper()
	l, err := r.dial(request, fields)
	if err != nil {
		tb.Fatal(err)
	}
	return l
}

func (r *fixture) dial(request session.AccessRequest, fields map[string]string) (loginResult, error) {
	conn, preamble, err := r.engine.DialLink(clientAddr)
	if err != nil {
		return loginResult{}, err
	}
	defer conn.Close()
	key, err := registryKey(preamble)
	if err != nil {
		return loginResult{}, err
	}
	sl, err := r.sessions.Open(key, request)
	if err != nil {
		return loginResult{}, err
	}
	defer sl.Close()
	startedAt := time.Now()
	reply, err := handshake(conn, fields)
	if err != nil {
		return loginResult{}, err
	}
	out := loginResult{reply: reply, elapsed: time.Since(startedAt)}
	out.jwt, out.denial = sl.Verdict()
	return out, nil
}

// registryKey extracts the registry key from the server's INFO.
func registryKey(preamble []byte) (session.Key, error) {
	var info struct {
		ServerID string `json:"server_id"`
		ClientID uint64 `json:"client_id"`
	}
	err := json.Unmarshal(preamble[len("INFO "):], &info)
	return session.Key{ServerID: info.ServerID, ClientID: info.ClientID}, err
}

// handshake sends CONNECT and PING and returns the server's reply.
func handshake(conn net.Conn, fields map[string]string) (string, error) {
	replies, err := runCommands(conn, fields, nil)
	if err != nil {
		return "", err
	}
	return replies[0], nil
}

// runCommands sends CONNECT and then the commands, each followed by PING. It returns the
// server's reply to each: "PONG", an -ERR line or "closed".
func runCommands(conn net.Conn, fields map[string]string, commands []string) ([]string, error) {
	connect := map[string]any{"verbose": false, "pedantic": false, "lang": "test", "version": "1", "protocol": 1, "headers": true, "no_responders": true}
	for name, value := range fields {
		connect[name] = value
	}
	body, err := json.Marshal(connect)
	if err != nil {
		return nil, err
	}
	if err := conn.SetDeadline(time.Now().Add(serverTimeout + testkit.WaitLimit)); err != nil {
		return nil, err
	}
	defer conn.Close()
	lines := bufio.NewReader(conn)
	var replies []string
	for _, command := range append([]string{"CONNECT " + string(body)}, commands...) {
		var written sync.WaitGroup
		written.Go(func() { fmt.Fprintf(conn, "%s\r\nPING\r\n", command) }) // the pipe is synchronous, so read concurrently
		reply, err := readReply(lines)
		if err != nil {
			conn.Close()
		}
		written.Wait()
		replies = append(replies, reply)
		if err != nil {
			break
		}
	}
	return replies, nil
}

// readReply reads up to the next PONG or EOF. It returns the preceding -ERR line if there is
// one, and otherwise "PONG" or "closed".
func readReply(lines *bufio.Reader) (reply string, err error) {
	reply = "closed"
	for {
		line, err := lines.ReadString('\n')
		line = strings.TrimRight(line, "\r\n")
		switch {
		case line == "PONG" && reply != "closed":
			return reply, nil
		case line == "PONG":
			return line, nil
		case strings.HasPrefix(line, "-ERR"):
			reply = line
		}
		if err != nil {
			return reply, err
		}
	}
}

// connectTCP logs in on the NATS port and returns the server's reply.
func (r *fixture) connectTCP(tb testing.TB, fields map[string]string) string {
	tb.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.engine.ClientURL(), "nats://"))
	if err != nil {
		tb.Fatal(err)
	}
	defer conn.Close()
	reply, err := handshake(conn, fields)
	if err != nil {
		tb.Fatal(err)
	}
	return reply
}

// decisionRecorder collects the decisions passed to OnVerdict.
type decisionRecorder struct {
	mu   sync.Mutex // guards list
	list []authcallout.Verdict
}

func (v *decisionRecorder) add(decision authcallout.Verdict) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.list = append(v.list, decision)
}

func (v *decisionRecorder) all() []authcallout.Verdict {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.list)
}

// serverKey generates a server key pair and returns it with its public key.
func serverKey(tb testing.TB) (nkeys.KeyPair, string) {
	tb.Helper()
	kp, err := nkeys.CreateServer()
	if err != nil {
		tb.Fatal(err)
	}
	id, err := kp.PublicKey()
	if err != nil {
		tb.Fatal(err)
	}
	return kp, id
}

func respondEmpty(m *nats.Msg) { m.Respond(nil) }
