package authcallout_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// keyFixture is a fixture with named keys.
type keyFixture struct {
	*fixture
	ring      *keyring.Ring
	decisions *decisionRecorder
}

func startWithKeys(t testing.TB, s fixtureOptions) *keyFixture {
	t.Helper()
	r := &fixture{sessions: session.NewRegistry()}
	r.engine, r.keys = startEngine(t, s)
	return withKeys(t, r, s)
}

// withKeys starts the keyring and the callout service on a running server.
func withKeys(t testing.TB, base *fixture, s fixtureOptions) *keyFixture {
	t.Helper()
	r := &keyFixture{fixture: base, decisions: &decisionRecorder{}}
	nc, err := r.engine.Connect(natsconf.ComponentKeys)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	var service atomic.Pointer[authcallout.Service]
	r.ring = keyring.New(nc, keyring.Options{})
	r.ring.OnChange(func() {
		if s := service.Load(); s != nil {
			s.KeysChanged()
		}
	})
	if err := r.ring.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, r.ring.Stop) })
	s.named = &authcallout.NamedKeys{Keyring: unguardedRing{r.ring}, Connections: r.engine, Patterns: map[string]authcallout.Pattern{}}
	for _, name := range keyring.Patterns() {
		account, permissions, err := r.engine.Pattern(name)
		if err != nil {
			t.Fatal(err)
		}
		s.named.Patterns[name] = authcallout.Pattern{Account: account, Permissions: permissions}
	}
	s.opts.OnVerdict = r.decisions.add
	callout, err := r.engine.Connect(natsconf.ComponentCallout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(callout.Close)
	r.service = r.serve(t, callout, s)
	service.Store(r.service)
	return r
}

// newUserKey generates a user key pair and returns it with its public key.
func newUserKey(t testing.TB) (nkeys.KeyPair, string) {
	t.Helper()
	kp, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	return kp, public
}

// create registers a named key and returns its key pair.
func (r *keyFixture) create(t testing.TB, name keyring.Name, role keyring.Role, categories ...status.Category) nkeys.KeyPair {
	t.Helper()
	kp, public := newUserKey(t)
	if _, err := r.ring.Create(t.Context(), keyring.Key{Name: name, Role: role, Categories: categories, Public: public}); err != nil {
		t.Fatal(err)
	}
	return kp
}

// login connects with the key as an SDK does.
func (r *keyFixture) login(t testing.TB, kp nkeys.KeyPair, opts ...nats.Option) (*nats.Conn, error) {
	t.Helper()
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	opts = append([]nats.Option{
		nats.Nkey(public, kp.Sign), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}, opts...)
	nc, err := nats.Connect(r.engine.ClientURL(), opts...)
	if err == nil {
		t.Cleanup(nc.Close)
	}
	return nc, err
}

// The key's permissions are sent to the server in one message, whose size is limited. With the race
// detector, a busy machine needs longer for them than the 2 s that nats.go's handshake allows.
func TestKeyWithMaxRestrictionsLogsIn(t *testing.T) {
	t.Parallel()
	r := startWithKeys(t, fixtureOptions{})
	kp, public := newUserKey(t)
	k := keyring.Key{Name: "ci", Role: keyring.RoleService, Public: public}
	for i := range keyring.MaxConversations {
		k.Conversations = append(k.Conversations, keyring.Prefix(fmt.Sprintf("%0*d", status.MaxConversationIDBytes, i)))
	}
	for i := range keyring.MaxPairs / keyring.MaxConversations {
		k.Categories = append(k.Categories, status.Category(fmt.Sprintf("c%031d", i)))
	}
	if _, err := r.ring.Create(t.Context(), k); err != nil {
		t.Fatal(err)
	}
	if _, err := r.login(t, kp); err != nil {
		t.Error(err)
	}
}

// A revoked key's name with a new seed is a different key.
func TestReusedKeyNameRejectsOldSeed(t *testing.T) {
	t.Parallel()
	r := startWithKeys(t, fixtureOptions{})
	old := r.create(t, "ci", keyring.RoleOperator)
	if _, err := r.login(t, old); err != nil {
		t.Fatal(err)
	}
	if _, err := r.ring.End(t.Context(), "ci"); err != nil {
		t.Fatal(err)
	}
	if _, err := r.login(t, r.create(t, "ci", keyring.RoleOperator)); err != nil {
		t.Errorf("the new seed: %v", err)
	}
	if _, err := r.login(t, old); err == nil {
		t.Error("login with the old seed succeeded")
	}
}

// If an operator's seed is registered again as a viewer, existing connections must not keep the
// operator's permissions.
func TestReusedSeedWithLowerRoleClosesOldConnections(t *testing.T) {
	t.Parallel()
	r := startWithKeys(t, fixtureOptions{})
	kp := r.create(t, "ci", keyring.RoleOperator)
	var closed atomic.Bool
	if _, err := r.login(t, kp, nats.ClosedHandler(func(*nats.Conn) { closed.Store(true) })); err != nil {
		t.Fatal(err)
	}
	if _, err := r.ring.End(t.Context(), "ci"); err != nil {
		t.Fatal(err)
	}
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.ring.Create(t.Context(), keyring.Key{Name: "ci", Role: keyring.RoleViewer, Public: public}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the operator's connection to be closed", closed.Load)
}

// dialRaw opens a TCP connection and returns it with the nonce from its INFO.
func (r *keyFixture) dialRaw(t testing.TB) (conn net.Conn, lines *bufio.Reader, nonce string) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.engine.ClientURL(), "nats://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	lines = bufio.NewReader(conn)
	line, err := lines.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	var info struct {
		Nonce string `json:"nonce"`
	}
	if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &info); err != nil || info.Nonce == "" {
		t.Fatalf("INFO has no nonce: %s", line)
	}
	return conn, lines, info.Nonce
}

// sendConnect sends CONNECT and returns the server's reply.
func sendConnect(t testing.TB, conn net.Conn, lines *bufio.Reader, fields map[string]any) string {
	t.Helper()
	body, err := json.Marshal(fields)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "CONNECT %s\r\nPING\r\n", body) // a write error surfaces in the read below
	reply, _ := readReply(lines)
	return reply
}

func TestKeyLoginRequiresSignedConnectionNonce(t *testing.T) {
	r := startWithKeys(t, fixtureOptions{})
	kp := r.create(t, "ci", keyring.RoleService)
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	unknown, unknownPublic := newUserKey(t)
	sign := func(kp nkeys.KeyPair, nonce string) string {
		s, err := kp.Sign([]byte(nonce))
		if err != nil {
			t.Fatal(err)
		}
		return base64.RawURLEncoding.EncodeToString(s)
	}
	_, _, oldNonce := r.dialRaw(t)
	replayed := sign(kp, oldNonce)
	for _, c := range []struct {
		name     string
		fields   func(nonce string) map[string]any
		accepted bool
	}{
		{"valid signature", func(n string) map[string]any { return map[string]any{"nkey": public, "sig": sign(kp, n)} }, true},
		{"valid signature with a token", func(n string) map[string]any {
			return map[string]any{"nkey": public, "sig": sign(kp, n), "auth_token": token(t, "alice", time.Hour)}
		}, true},
		{"replayed from another connection", func(string) map[string]any { return map[string]any{"nkey": public, "sig": replayed} }, false},
		{"signature of a client-supplied nonce", func(string) map[string]any {
			return map[string]any{"nkey": public, "sig": replayed, "nonce": oldNonce}
		}, false},
		{"signed with another key", func(n string) map[string]any { return map[string]any{"nkey": public, "sig": sign(unknown, n)} }, false},
		{"unknown key", func(n string) map[string]any {
			return map[string]any{"nkey": unknownPublic, "sig": sign(unknown, n)}
		}, false},
		{"no signature", func(string) map[string]any { return map[string]any{"nkey": public} }, false},
		{"an empty signature", func(string) map[string]any { return map[string]any{"nkey": public, "sig": ""} }, false},
		{"truncated signature", func(n string) map[string]any { return map[string]any{"nkey": public, "sig": sign(kp, n)[:40]} }, false},
		{"oversized signature", func(n string) map[string]any {
			return map[string]any{"nkey": public, "sig": sign(kp, n) + strings.Repeat("A", 2000)}
		}, false},
		{"no base64", func(string) map[string]any { return map[string]any{"nkey": public, "sig": "§§§"} }, false},
		{"key name as nkey", func(n string) map[string]any { return map[string]any{"nkey": "ci", "sig": sign(kp, n)} }, false},
		{"the name as the user", func(n string) map[string]any { return map[string]any{"user": "ci", "sig": sign(kp, n)} }, false},
		{"the key as the token", func(string) map[string]any { return map[string]any{"auth_token": public} }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn, lines, nonce := r.dialRaw(t)
			startedAt := time.Now()
			reply := sendConnect(t, conn, lines, c.fields(nonce))
			if accepted := reply == "PONG"; accepted != c.accepted {
				t.Errorf("server says %q", reply)
			}
			if time.Since(startedAt) > testkit.WaitLimit {
				t.Errorf("replied after %v, want an immediate reply", time.Since(startedAt))
			}
		})
	}
}

// Named keys work only on the NATS listener, not through the gateway or on the WebSocket
// listener.
func TestNamedKeyIsRejectedOutsideNATSListener(t *testing.T) {
	t.Parallel()
	listen := addresstest.Free(t)
	r := startWithKeys(t, fixtureOptions{native: listen, opts: authcallout.Options{NativeWebSocket: true}})
	kp := r.create(t, "ci", keyring.RoleOperator)
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.login(t, kp); err != nil {
		t.Fatal(err)
	}
	if nc, err := nats.Connect("ws://"+listen, nats.Nkey(public, kp.Sign), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit)); err == nil {
		nc.Close()
		t.Error("login on the WebSocket listener succeeded")
	}
	// Through the gateway, the nkey is ignored and only the token counts.
	l := r.connect(t, session.AccessRequest{Join: "c1"}, map[string]string{"nkey": public, "sig": "x", "auth_token": "junk"})
	if l.reply == "PONG" || l.denial == nil {
		t.Errorf("through the gateway: server says %q, %v", l.reply, l.denial)
	}
}

// BenchmarkKeyLogin compares logins with a valid and an unknown key, including the server's
// work.
func BenchmarkKeyLogin(b *testing.B) {
	r := startWithKeys(b, fixtureOptions{})
	good := r.create(b, "ci", keyring.RoleService)
	unknown, _ := newUserKey(b)
	for name, kp := range map[string]nkeys.KeyPair{"good": good, "unknown": unknown} {
		public, err := kp.PublicKey()
		if err != nil {
			b.Fatal(err)
		}
		b.Run(name, func(b *testing.B) {
			before := len(r.decisions.all())
			for b.Loop() {
				nc, err := nats.Connect(r.engine.ClientURL(), nats.Nkey(public, kp.Sign), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
				if err == nil {
					nc.Close()
				}
				if (err == nil) != (name == "good") {
					b.Fatal(err)
				}
			}
			var total time.Duration // callout time only, excluding server and client
			decisions := r.decisions.all()[before:]
			for _, v := range decisions {
				total += v.Duration
			}
			b.ReportMetric(float64(total.Microseconds())/float64(max(1, len(decisions))), "µs/decision")
		})
	}
}

// unguardedRing does not follow the connections of its keys.
type unguardedRing struct{ *keyring.Ring }

func (unguardedRing) Connected(keyring.Key, string, uint64) {}
