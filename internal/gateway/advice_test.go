package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

func TestRefusalOfPlainNATSHabitsSaysWhatToDo(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	for operation, want := range map[string]string{
		"PUB $JS.API.INFO _INBOX.a.1 0\r\n":                     "request edge.<conversation>.history",
		"PUB $JS.API.CONSUMER.CREATE.STATUS.c _INBOX.a.1 0\r\n": "there is no JetStream API here",
		"PUB $KV.settings.theme 0\r\n":                          "there is no JetStream API here",
		"SUB $JS.EVENT.> 1":                                     "there is no JetStream API here",
		"PUB status.c1.engine 0\r\n":                            "from your back end",
		"SUB _INBOX_alice.abc.* 1":                              "remove the option inboxPrefix",
		"SUB replies.abc.* 1":                                   "remove the option inboxPrefix",
		"SUB status.> 1":                                        "name one conversation",
		"SUB presence.* 1":                                      "name one conversation",
	} {
		b.send(operation)
		_, reason, _ := strings.Cut(b.expect("-ERR 'Permissions Violation for "), `": `)
		if !strings.HasPrefix(reason, "only status, presence and inbox subjects that the login grants are allowed: ") || !strings.Contains(reason, want) {
			t.Errorf("%q: got %s, want the usual text and %q", operation, reason, want)
		}
	}
}

func TestUserNameInConnectSaysWhatToDo(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("bobs", "bob", true)
	deny := func(user string) string {
		b := r.dial()
		b.send(fmt.Sprintf(`CONNECT {"user":%q,"pass":"alice"}`, user))
		reason := strings.TrimSuffix(strings.TrimPrefix(strings.Join(b.expectClosed(1008), ""), "-ERR 'Authorization Violation: "), "'")
		if !strings.Contains(reason, "pass your token in the option token, and omit the option user") {
			t.Errorf("user %q: got %s, want advice", user, reason)
		}
		return reason
	}
	missing := deny("alice")
	if !strings.HasPrefix(missing, `conversation "alice" is not found or not yours: `) || clienterr.CodeOf(missing) != "not_theirs" {
		t.Errorf("got %s, want the first and last words of the usual text", missing)
	}
	if foreign := deny("bobs"); foreign != strings.Replace(missing, "alice", "bobs", 1) {
		t.Errorf("another user's conversation got %s, a missing one %s", foreign, missing)
	}
	if invalid := deny("alice@example.com"); clienterr.CodeOf(invalid) != "bad_conversation" {
		t.Errorf("got %s, want the code bad_conversation", invalid)
	}
}
