//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// connectNamed connects with a named key and its inbox prefix. Permission violations are sent
// on the returned channel.
func connectNamed(t testing.TB, s *statuswire, name string, opts ...nats.Option) (*nats.Conn, chan error) {
	t.Helper()
	refused := make(chan error, 64)
	return connectAs(t, s, name, append([]nats.Option{
		nats.CustomInboxPrefix("_INBOX_key." + name),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refused <- err }),
	}, opts...)...), refused
}

// isAllowed reports whether the server permits an operation, "pub SUBJECT" or "sub SUBJECT".
// The server reports a denial before it answers the next PING.
func isAllowed(t testing.TB, nc *nats.Conn, operation string) bool {
	t.Helper()
	before := nc.LastError()
	verb, subject, _ := strings.Cut(operation, " ")
	var sub *nats.Subscription
	var err error
	switch verb {
	case "pub":
		err = nc.Publish(subject, []byte("{}"))
	case "sub":
		sub, err = nc.SubscribeSync(subject)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatalf("%s: %v", operation, err)
	}
	if sub != nil {
		defer sub.Unsubscribe()
	}
	return nc.LastError() == before // each denial sets a new error value
}

// wantDenied checks that the server denies a command. A denied request blocks until its
// timeout, so the timeout is short, and the command is repeated if it timed out before the
// denial.
func (c natsCLI) wantDenied(t *testing.T, key string, args ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("nats %v is denied", args), func() bool {
		out, _ := c.try(t, append([]string{"--context", key, "--timeout", "500ms"}, args...)...)
		return strings.Contains(strings.ToLower(out), "permissions violation")
	})
}

// roles lists the operations that each kind of key may perform. All others must be denied.
var roles = []struct {
	key         string
	createFlags []string
	allowed     []string
}{
	{"boss", []string{"--role", "operator"}, []string{
		"pub admin.conversation.list.$me", "pub admin.conversation.show.$me", "pub admin.session.list.$me", "pub admin.why.$me", "pub admin.key.list.$me",
		"pub admin.conversation.create.$me", "pub admin.conversation.delete.$me", "pub admin.session.kick.$me", "pub admin.key.create.$me", "pub admin.key.end.$me", "pub admin.key.rotate.$me",
		"pub edge.c1.join", "pub edge.c1.history",
		"pub $JS.API.STREAM.INFO.STATUS", "pub $JS.API.STREAM.INFO.AUDIT", "pub $SRV.PING",
		"sub status.>", "sub status.*.*", "sub status.*.engine", "sub status.c1.engine", "sub presence.c1", "sub audit.>", "sub _INBOX_key.boss.x",
	}},
	{"eye", []string{"--role", "viewer"}, []string{
		"pub admin.conversation.list.$me", "pub admin.conversation.show.$me", "pub admin.session.list.$me", "pub admin.why.$me", "pub admin.key.list.$me",
		"pub edge.c1.join", "pub edge.c1.history",
		"pub $JS.API.STREAM.INFO.STATUS", "pub $JS.API.STREAM.INFO.AUDIT", "pub $SRV.PING",
		"sub status.>", "sub status.*.*", "sub status.*.engine", "sub status.c1.engine", "sub presence.c1", "sub audit.>", "sub _INBOX_key.eye.x",
	}},
	{"backend", []string{"--role", "manager"}, []string{
		"pub admin.conversation.list.$me", "pub admin.conversation.show.$me", "pub admin.conversation.create.$me", "pub admin.conversation.delete.$me",
		"sub _INBOX_key.backend.x",
	}},
	{"ci", []string{"--role", "service"}, []string{
		"pub status.c1.engine", "pub status.c1.tool", "sub status.c1.engine", "sub status.*.engine", "sub status.*.*", "sub presence.c1", "sub _INBOX_key.ci.x", "pub _INBOX_key.ci.x",
		"pub status.acme-1.engine", "pub status.acme-.tool", "pub status.acme.engine", "pub status.Acme-1.engine", "pub status.my-acme-1.engine",
	}},
	{"app", []string{"--role", "responder"}, []string{
		"pub directory.changed", "pub _INBOX_asker.x", "sub directory.check", "sub directory.conversations", "sub _INBOX_key.app.x",
	}},
	{"engine", []string{"--role", "service", "--category", "engine"}, []string{
		"pub status.c1.engine", "sub status.c1.engine", "sub status.*.engine", "sub _INBOX_key.engine.x",
		"pub status.acme-1.engine", "pub status.acme.engine", "pub status.Acme-1.engine", "pub status.my-acme-1.engine",
	}},
	{"acme", []string{"--role", "service", "--conversation", "acme-"}, []string{
		"pub status.acme-1.engine", "pub status.acme-.tool", "sub _INBOX_key.acme.x",
	}},
	{"both", []string{"--role", "service", "--category", "engine", "--conversation", "acme-", "--conversation", "c"}, []string{
		"pub status.acme-1.engine", "pub status.c1.engine", "sub _INBOX_key.both.x",
	}},
}

// expandKeyName replaces $me in an operation with the key's name.
func expandKeyName(key, operation string) string { return strings.ReplaceAll(operation, "$me", key) }

// alwaysDenied lists operations that no named key may perform.
var alwaysDenied = []string{
	"pub admin.conversation.create", "pub admin.conversation.list", "pub admin.why", "pub admin.key.create.operator", "pub admin.key.list.other",
	"pub admin.conversation.delete.$me.operator", "pub admin.why.operator", "pub admin.$me",
	"pub edge.c1.join.alice.statuswire", "pub ingest.c1.engine", "pub presence.c1", "pub audit.denied", "pub audit.admin.changed", "pub _INBOX.x", "pub _INBOX_key.other.x",
	"pub $KV.keys.eye", "pub $KV.directory.c1", "pub marks.x", "pub $SYS.REQ.USER.AUTH",
	"pub $JS.API.STREAM.PURGE.STATUS", "pub $JS.API.STREAM.DELETE.AUDIT", "pub $JS.API.STREAM.DELETE.KV_keys", "pub $JS.API.STREAM.UPDATE.STATUS",
	"pub $JS.API.STREAM.MSG.DELETE.STATUS",
	"sub >", "sub submit.>", "sub ingest.>", "sub admin.>", "sub edge.>", "sub $KV.>", "sub $SYS.>", "sub _R_.>",
	"sub _INBOX_operator.>", "sub _INBOX_gateway.>", "sub _INBOX_keys.>", "sub _INBOX_key.>", "sub _INBOX_key.*.x", "sub _INBOX_key.other.x", "sub _INBOX.>", "sub _INBOX.x",
}

func TestRolePermissions(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	everything := append([]string{}, alwaysDenied...)
	for _, r := range roles {
		s.run(t, append([]string{"key", "create", r.key}, r.createFlags...)...)
		everything = append(everything, r.allowed...)
	}
	slices.Sort(everything)
	everything = slices.Compact(everything)
	for _, r := range roles {
		t.Run(r.key, func(t *testing.T) {
			allowed := map[string]bool{}
			for _, operation := range r.allowed {
				allowed[expandKeyName(r.key, operation)] = true
			}
			nc, _ := connectNamed(t, s, r.key)
			for _, operation := range everything {
				operation = expandKeyName(r.key, operation)
				if got := isAllowed(t, nc, operation); got != allowed[operation] {
					t.Errorf("%s: allowed is %v, want %v", operation, got, allowed[operation])
				}
			}
		})
	}
}

func TestServiceKeyRestrictedToCategory(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "key", "create", "engine", "--role", "service", "--category", "engine")
	s.run(t, "key", "create", "other", "--role", "service")
	nc, refused := connectNamed(t, s, "engine")
	js, err := jetstream.New(nc, longJetStreamTimeout)
	if err != nil {
		t.Fatal(err)
	}
	statuses, err := nc.SubscribeSync("status.*.engine")
	if err != nil {
		t.Fatal(err)
	}
	if ack, err := js.Publish(t.Context(), "status.c1.engine", []byte(`{"text":"hi"}`)); err != nil || ack.Stream != "STATUS" {
		t.Errorf("its category: %+v, %v", ack, err)
	}
	if _, err := js.Publish(t.Context(), "status.nowhere.engine", []byte(`{"text":"hi"}`)); err == nil || !strings.Contains(err.Error(), "nowhere") {
		t.Errorf("unknown conversation: %v, want an error that names it", err)
	}
	if m, err := statuses.NextMsg(testkit.WaitLimit); err != nil || m.Subject != "status.c1.engine" {
		t.Errorf("subscribed to %v, %v", m, err)
	}
	if err := nc.Publish("status.c1.tool", []byte(`{"text":"hi"}`)); err != nil {
		t.Fatal(err)
	}
	if err := <-refused; !strings.Contains(err.Error(), `Permissions Violation for Publish to "submit.statuswire.c1.tool"`) {
		t.Errorf("another category: %v", err)
	}
	if n := s.storedCount(t); n != 1 {
		t.Errorf("%d statuses are stored, want 1", n)
	}
}

func TestServiceKeyRestrictedToConversations(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	cli := newNATSCLI(t, s)
	for _, id := range []string{"acme-1", "acmecorp-1"} {
		s.run(t, "conversation", "create", id, "--owner", "alice")
	}
	out := s.run(t, "key", "create", "acme", "--role", "service", "--conversation", "acme-")
	wantContains(t, "key create", out, "created acme: service for conversations acme-…", "nats --context acme rtt")
	wantContains(t, "key list", s.run(t, "key", "list"), "CONVERSATIONS", "acme-…")
	nc, refused := connectNamed(t, s, "acme")
	js, err := jetstream.New(nc, longJetStreamTimeout)
	if err != nil {
		t.Fatal(err)
	}
	if ack, err := js.Publish(t.Context(), "status.acme-1.engine", []byte(`{"text":"hi"}`)); err != nil || ack.Stream != "STATUS" || ack.Sequence != 1 {
		t.Errorf("its conversation: %+v, %v", ack, err)
	}
	if _, err := js.Publish(t.Context(), "status.acme-2.engine", []byte(`{"text":"hi"}`)); err == nil || !strings.Contains(err.Error(), `unknown conversation "acme-2"`) {
		t.Errorf("unknown conversation: %v, want an error that names it", err)
	}
	if err := nc.Publish("status.acmecorp-1.engine", []byte(`{"text":"hi"}`)); err != nil {
		t.Fatal(err)
	}
	if err := <-refused; !strings.Contains(err.Error(), `Permissions Violation for Publish to "submit.statuswire.acmecorp-1.engine.a.c.m.e.c`) {
		t.Errorf("another conversation: %v", err)
	}
	// A subject that spells out an allowed prefix for another conversation passes nats-server,
	// but the broadcaster rejects it.
	if m, err := nc.Request("submit.statuswire.acmecorp-1.engine.a.c.m.e.-.1", []byte(`{"text":"hi"}`), testkit.WaitLimit); err != nil || !strings.Contains(string(m.Data), `"err_code":20001`) {
		t.Errorf("a lie: %v, %v", m, err)
	}

	wantContains(t, "nats pub -J", cli.run(t, "--context", "acme", "pub", "-J", "status.acme-1.tool", `{"text":"hi"}`), "Stored in Stream: STATUS Sequence: 2")
	cli.wantDenied(t, "acme", "req", "status.acmecorp-1.tool", `{"text":"hi"}`)
	if n := s.storedCount(t); n != 2 {
		t.Errorf("%d statuses are stored, want 2", n)
	}
}

func TestKeyRevocationClosesConnection(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	cli := newNATSCLI(t, s)
	s.run(t, "key", "create", "ci", "--role", "service")
	s.run(t, "key", "create", "eye", "--role", "viewer")
	file := filepath.Join(s.DataDir, "keys", "ci.nk")
	seed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	closed := make(chan struct{})
	nc, _ := connectNamed(t, s, "ci", nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
	otherConn, _ := connectNamed(t, s, "eye")
	if err := nc.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	cli.run(t, "--context", "ci", "rtt")

	out := s.run(t, "key", "revoke", "ci")
	wantContains(t, "key revoke", out, "revoked ci", file)
	select {
	case <-closed:
	case <-time.After(testkit.WaitLimit):
		t.Error("the revoked key's connection is still open")
	}
	if err := otherConn.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Errorf("another key's connection: %v", err)
	}
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the revoked seed file still exists: %v", err)
	}
	if out, err := cli.try(t, "--context", "ci", "rtt"); err == nil {
		t.Errorf("the context is still there:\n%s", out)
	}
	// A saved copy of the seed must not work.
	if err := os.WriteFile(file, seed, 0o600); err != nil {
		t.Fatal(err)
	}
	option, err := nats.NkeyOptionFromSeed(file)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := nats.Connect(s.NATS, option, nats.MaxReconnects(0), nats.Timeout(testkit.WaitLimit)); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("the seed logs in: %v, %v", again, err)
	}
	s.wantAdminAudit(t, `"reason":"key ended: ci"`)
	s.wantAudit(t, `"reason":"this key is unknown, was revoked, or did not sign the server's nonce"`)
	if strings.Contains(s.Log(), strings.TrimSpace(string(seed))) {
		t.Error("the log shows the seed")
	}
	wantContains(t, "the alias key end", s.run(t, "key", "end", "eye"), "revoked eye")
	s.wantAdminAudit(t, `"reason":"key ended: eye"`)
}

func TestKeysSurviveRestartOnNewPort(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startStatuswireIn(t, dir)
	s.run(t, "key", "create", "eye", "--role", "viewer")
	s.run(t, "key", "create", "gone", "--role", "viewer")
	s.run(t, "key", "end", "gone")
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	again := startStatuswireIn(t, dir)
	if again.NATS == s.NATS {
		t.Fatal("the server restarted on the same port, so the test proves nothing")
	}
	out := newNATSCLI(t, again).run(t, "--context", "eye", "req", "admin.key.list.eye", "{}", "--raw")
	wantContains(t, "admin.key.list", out, `"name":"eye"`)
	if strings.Contains(out, "gone") {
		t.Errorf("the revoked key is listed again: %s", out)
	}
}

func TestKeyCreateNeverOverwritesSeed(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	var created struct{ Name, Role, Public, File, Inbox_prefix string }
	if err := json.Unmarshal([]byte(s.run(t, "key", "create", "ci", "--role", "service", "--category", "tool", "--json")), &created); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{created.File, filepath.Join(s.DataDir, "nats", "context", "ci.json")} {
		info, err := os.Stat(file)
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v; want mode 0600", file, info, err)
		}
	}
	if created.Inbox_prefix != "_INBOX_key.ci" || !strings.HasPrefix(created.Public, "U") {
		t.Errorf("it prints %+v", created)
	}
	seed, err := os.ReadFile(created.File)
	if err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string][]string{
		"seed file already exists":         {"key", "create", "ci", "--role", "viewer"},
		"a category for a viewer":          {"key", "create", "a", "--role", "viewer", "--category", "tool"},
		"a conversation for a viewer":      {"key", "create", "a", "--role", "viewer", "--conversation", "acme-"},
		"invalid prefix":                   {"key", "create", "a", "--role", "service", "--conversation", "acme-*"},
		"name of a built-in key":           {"key", "create", "service", "--role", "viewer"},
		"path as a name":                   {"key", "create", "../a", "--role", "viewer"},
		"no role":                          {"key", "create", "a"},
		"revoke a built-in key":            {"key", "end", "operator"},
		"revoke an unknown key":            {"key", "end", "nobody"},
		"authenticate with an unknown key": {"key", "list", "--as", "nobody"},
	} {
		r := s.command(t, "", args...)
		if r.code == 0 || r.err == "" {
			t.Errorf("%s: exit code %d, %q", name, r.code, r.err)
		}
		if strings.Contains(r.err+r.out, strings.TrimSpace(string(seed))) {
			t.Errorf("%s: it shows the seed", name)
		}
	}
	// The name exists on the server, but its seed file is missing locally.
	if err := os.Rename(created.File, created.File+".away"); err != nil {
		t.Fatal(err)
	}
	if r := s.command(t, "", "key", "create", "ci", "--role", "service"); r.code == 0 || !strings.Contains(r.err, "exists already") {
		t.Errorf("name that exists on the server: %+v", r)
	}
	entries, err := os.ReadDir(filepath.Join(s.DataDir, "keys"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got, want := fmt.Sprint(names), "[ci.nk.away issuer.nk operator.nk operator.token service.nk service.token system.nk token.secret xkey.nk]"; got != want {
		t.Errorf("in DIR/keys there are %s, want %s", got, want)
	}
	after, err := os.ReadFile(created.File + ".away")
	if err != nil || !bytes.Equal(after, seed) {
		t.Errorf("the seed has changed: %v", err)
	}
}

func TestViewerGetsImmediatePermissionErrors(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "key", "create", "eye", "--role", "viewer")
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	wantContains(t, "conversation list", s.run(t, "conversation", "list", "--as", "eye"), "c1")
	wantContains(t, "why", s.run(t, "why", "--user", "alice", "--subject", "status.c1.engine", "--as", "eye"), "allowed")
	wantContains(t, "key list", s.run(t, "key", "list", "--as", "eye"), "operator", "in DIR/keys", "eye", "viewer")
	for _, args := range [][]string{
		{"conversation", "create", "c2", "--owner", "alice"},
		{"conversation", "delete", "c1"},
		{"session", "kick", "--user", "alice"},
		{"key", "create", "mine", "--role", "operator"},
		{"key", "end", "eye"},
	} {
		start := time.Now()
		r := s.command(t, "", append(args, "--as", "eye")...)
		if r.code != 1 || !strings.Contains(r.err, "permission denied for key: eye") {
			t.Errorf("%v: %+v", args, r)
		}
		if took := time.Since(start); took > testkit.WaitLimit {
			t.Errorf("%v: it took %v", args, took)
		}
	}
	if _, err := os.Stat(filepath.Join(s.DataDir, "keys", "mine.nk")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the seed that was refused is still there: %v", err)
	}
}

// The audit log attributes each action to the operator's key, regardless of the subject and
// headers sent.
func TestAuditRecordsCallerKeyName(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	cli := newNATSCLI(t, s)
	for _, name := range []string{"bob", "carol"} {
		s.run(t, "key", "create", name, "--role", "operator")
		s.run(t, "conversation", "create", "by-cli-"+name, "--owner", "alice", "--as", name)
		out := cli.run(t, "--context", name, "req", "admin.conversation.create."+name, `{"id":"by-nats-`+name+`","owner":"alice"}`, "--raw")
		wantContains(t, "nats req", out, `"by-nats-`+name+`"`)
	}
	s.run(t, "session", "kick", "--user", "alice", "--as", "bob")
	out := cli.run(t, "req", "admin.conversation.create", `{"id":"by-dir-keys","owner":"alice"}`, "--raw")
	wantContains(t, "nats req", out, `"by-dir-keys"`)

	// Send both well-formed and malformed headers: a bare line feed, and an early end of the
	// header block.
	conn, lines := rawLogin(t, s, "bob")
	const claim = `Nats-Request-Info: {"acc":"STATUS","user":"carol"}`
	for i, header := range []string{
		"NATS/1.0\r\n" + claim + "\r\n\r\n",
		"NATS/1.0\r\nA: b\n" + claim + "\r\n\r\n",
		"NATS/1.0\r\nA: b\n" + claim + "\r\n\r\nB: c\r\n\r\n",
		"NATS/1.0\r\nActor: carol\r\n\r\n",
	} {
		body := fmt.Sprintf(`{"id":"forged-%d","owner":"alice"}`, i)
		fmt.Fprintf(conn, "HPUB admin.conversation.create.bob _INBOX_key.bob.x %d %d\r\n%s%s\r\n", len(header), len(header)+len(body), header, body)
		readUntil(t, lines, fmt.Sprintf(`"forged-%d"`, i))
	}
	for _, subject := range []string{"admin.conversation.create.carol", "admin.conversation.create.operator", "admin.conversation.create"} {
		fmt.Fprintf(conn, "PUB %s 2\r\n{}\r\n", subject)
		readUntil(t, lines, "Permissions Violation for Publish")
	}
	for conversation, actor := range map[string]string{
		"by-cli-bob": "bob", "by-nats-bob": "bob", "by-cli-carol": "carol", "by-nats-carol": "carol", "by-dir-keys": "operator",
		"forged-0": "bob", "forged-1": "bob", "forged-2": "bob", "forged-3": "bob",
	} {
		record := s.waitForRecord(t, "AUDIT_ADMIN", `"conversation":"`+conversation+`"`)
		wantContains(t, "the record of "+conversation, record, `"actor":"`+actor+`"`)
	}
	wantContains(t, "the record of the kick", s.waitForRecord(t, "AUDIT_ADMIN", `"sessions ended`), `"actor":"bob"`)
}

// rawLogin logs in over raw TCP with a named key.
func rawLogin(t *testing.T, s *statuswire, name string) (net.Conn, *bufio.Reader) {
	t.Helper()
	seed, err := os.ReadFile(filepath.Join(s.DataDir, "keys", name+".nk"))
	if err != nil {
		t.Fatal(err)
	}
	kp, err := nkeys.FromSeed(bytes.TrimSpace(seed))
	if err != nil {
		t.Fatal(err)
	}
	public, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.NATS, "nats://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(conn)
	info := readUntil(t, lines, "INFO ")
	var serverInfo struct{ Nonce string }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(info, "INFO ")), &serverInfo); err != nil {
		t.Fatal(err)
	}
	signature, err := kp.Sign([]byte(serverInfo.Nonce))
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "CONNECT {\"nkey\":%q,\"sig\":%q,\"headers\":true,\"no_responders\":true,\"verbose\":false,\"protocol\":1}\r\nSUB _INBOX_key.%s.> 1\r\nPING\r\n",
		public, base64.RawURLEncoding.EncodeToString(signature), name)
	readUntil(t, lines, "PONG")
	return conn, lines
}

// readUntil reads lines until one contains the text, and returns it.
func readUntil(t *testing.T, lines *bufio.Reader, text string) string {
	t.Helper()
	var all strings.Builder
	for {
		line, err := lines.ReadString('\n')
		all.WriteString(line)
		if err != nil {
			t.Fatalf("no line with %q: %v; there is\n%s", text, err, all.String())
		}
		if strings.Contains(line, text) {
			return line
		}
	}
}

// A viewer can use all read-only nats CLI commands, and no others.
func TestViewerHasReadOnlyNATSCLIAccess(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	cli := newNATSCLI(t, s)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "key", "create", "eye", "--role", "viewer")
	cli.run(t, "--context", "service", "req", "status.c1.engine", `{"text":"seen by all"}`)
	for what, args := range map[string][]string{
		"STATUS":               {"stream", "info", "STATUS"},
		"seen by all":          {"stream", "get", "STATUS", "-S", "status.c1.engine"},
		"status.c1.engine":     {"stream", "subjects", "STATUS"},
		"key_created":          {"sub", "--stream", "AUDIT_ADMIN", "audit.>", "--all", "--terminate-at-end", "--raw"},
		`"text":"seen by all"`: {"req", "edge.c1.join", "", "--raw"},
		"admin":                {"micro", "ls"},
		`"sessions":[]`:        {"req", "admin.session.list.eye", "{}", "--raw"},
	} {
		// Audit records are written asynchronously, and micro ls does not wait for a slow service.
		testkit.Eventually(t, fmt.Sprintf("nats %v prints %s", args, what), func() bool {
			return strings.Contains(cli.run(t, append([]string{"--context", "eye"}, args...)...), what)
		})
	}
	for _, args := range [][]string{
		{"stream", "purge", "STATUS", "-f"},
		{"stream", "rm", "AUDIT", "-f"},
		{"pub", "-J", "status.c1.engine", `{"text":"not by a viewer"}`},
		{"req", "admin.conversation.delete.eye", `{"id":"c1"}`},
		{"req", "admin.conversation.delete.operator", `{"id":"c1"}`},
	} {
		cli.wantDenied(t, "eye", args...)
	}
	wantContains(t, "conversation list", s.run(t, "conversation", "list"), "c1")
	if n := s.storedCount(t); n != 1 {
		t.Errorf("%d statuses are stored, want 1", n)
	}
}
