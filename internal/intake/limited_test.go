package intake_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// newLimitedFixture creates a fixture and connects a service in the LIMITED account that may
// publish to the given submit subjects. The service is a static user, because the fixture has
// no auth callout.
func newLimitedFixture(t testing.TB, submissions string) (*fixture, *nats.Conn) {
	t.Helper()
	config := string(statuswire.DefaultNATSConfig())
	for old, replacement := range map[string]string{
		"      { nkey: $LIMITED_KEY": `      { user: some, password: some, permissions: { publish: { allow: ["` + submissions + `"] }, subscribe: { allow: ["_INBOX_key.some.>"] } } }` +
			"\n      { nkey: $LIMITED_KEY",
		"auth_users: [\n": "auth_users: [\n      some\n",
	} {
		if strings.Count(config, old) != 1 {
			t.Fatalf("nats.conf does not contain %q exactly once", old)
		}
		config = strings.Replace(config, old, replacement, 1)
	}
	h := newFixtureWithConfig(t, intake.Deps{}, intake.Options{}, []byte(config))
	nc, err := nats.Connect(h.engine.ClientURL(), nats.UserInfo("some", "some"), nats.CustomInboxPrefix("_INBOX_key.some"), nats.Timeout(testkit.WaitLimit),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return h, nc
}

// The subject mapping splits each id into one token per character. No id may be lost or changed
// by that.
func TestLimitedAccountPreservesConversationIDs(t *testing.T) {
	t.Parallel()
	h, nc := newLimitedFixture(t, "submit.*.*.*.>")
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(t, err)
	listener := h.subscribe(t, "status.>")
	for i, id := range []string{
		"a", "-", "_", "ab", "--", "a-", "-a", "--a", "a--b", "a-b-c", "---a---", "A_1", "0",
		strings.Repeat("-", status.MaxConversationIDBytes), strings.Repeat("x-", status.MaxConversationIDBytes/2),
	} {
		h.dir.put(status.ConversationID(id))
		ack, err := js.Publish(waitContext(t), "status."+id+".engine", []byte(`{"text":"hi"}`))
		testkit.Must(t, err)
		if ack.Stream != "STATUS" || ack.Sequence != uint64(i+1) {
			t.Errorf("conversation %q: got ack %+v", id, ack)
		}
		m, err := listener.NextMsg(10 * time.Second)
		testkit.Must(t, err)
		if m.Subject != "status."+id+".engine" {
			t.Errorf("conversation %q: status delivered on %s", id, m.Subject)
		}
	}
}

// nats-server adds the sender's identity to every message from another account, even without a
// reply subject.
func TestLimitedAccountStripsRequestInfoHeader(t *testing.T) {
	t.Parallel()
	h, nc := newLimitedFixture(t, "submit.*.*.*.>")
	listener := h.subscribe(t, "status.>")
	testkit.Must(t, nc.Publish("status.c1.engine", []byte(`{"text":"hi"}`)))
	m, err := listener.NextMsg(10 * time.Second)
	testkit.Must(t, err)
	if len(m.Header.Values("Nats-Request-Info")) > 0 {
		t.Errorf("delivered status identifies its publisher: %v", m.Header)
	}
}

// The server checks only the per-character tokens. A service limited to the prefix c1 could
// therefore name another conversation and append the tokens for c1.
func TestLimitedAccountRejectsSpoofedConversation(t *testing.T) {
	t.Parallel()
	h, nc := newLimitedFixture(t, "submit.*.*.*.c.1.>")
	for _, subject := range []string{"c2.engine.c.1.x", "c1.engine.c.1.x", "c1x.engine.c.1.x.x"} {
		answer, err := nc.RequestWithContext(waitContext(t), "submit."+h.engine.Node()+"."+subject, []byte(`{"text":"hi"}`))
		testkit.Must(t, err)
		if text := string(answer.Data); !strings.Contains(text, `"err_code":20001`) || !strings.Contains(text, "publish to status.") {
			t.Errorf("%s: %s", subject, text)
		}
	}
	h.dir.put("c1x")
	answer, err := nc.RequestWithContext(waitContext(t), "status.c1x.engine", []byte(`{"text":"hi"}`))
	testkit.Must(t, err)
	if !strings.Contains(string(answer.Data), `"seq":1`) {
		t.Errorf("valid subject: got %s, want sequence 1", answer.Data)
	}
}
