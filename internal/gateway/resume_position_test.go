package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// storeCached stores statuses in c1, each with its category as the text, and waits until the
// replay cache of subject has them. It returns the epoch.
func (r *fixture) storeCached(subject string, categories ...string) string {
	r.t.Helper()
	b := r.login("bob")
	b.sub(subject, "1")
	for _, category := range categories {
		r.storeAll(category, category)
		b.expectTexts("1", category)
	}
	state, err := r.reads.State(r.t.Context())
	testkit.Must(r.t, err)
	return state.Epoch
}

func (r *fixture) changeGrantOfAlice(change func(*jwt.UserClaims)) {
	r.callout.set(func(c *fakeCallout) {
		c.grant = func(user string, claims *jwt.UserClaims) {
			if user == "alice" {
				change(claims)
			}
		}
	})
}

func TestSubAfterDeliversGrantedMissedStatusesBeforePong(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	r.changeGrantOfAlice(func(c *jwt.UserClaims) { c.Sub.Deny.Add("status.c1.secret") })
	epoch := r.storeCached("status.c1.*", "info", "tool", "engine", "secret", "engine")
	b := r.login("alice")
	b.send(fmt.Sprintf(`SUB status.c1.* 7 AFTER {"epoch":%q,"after":1,"seen":{"engine":3}}`, epoch), "PING")
	b.expectTexts("7", "tool", "engine")
	b.expect("PONG")
	r.storeAll("engine", "live")
	b.expectTexts("7", "live")
	if got := r.gateway.Stats().Resumed; got != 1 {
		t.Errorf("%d resumed subscriptions, want 1", got)
	}

	b = r.login("carol") // not a member
	b.send(fmt.Sprintf(`SUB status.c1.* 7 AFTER {"epoch":%q}`, epoch))
	b.expect("-ERR 'Permissions Violation")
	b.expectNothing()
}

func TestSubAfterRecoversStatusThatCacheLacks(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	epoch := r.storeCached("status.c1.engine", "engine")
	r.storeWithoutRepublish("c1", "engine", "lost")
	b := r.login("alice")
	b.send(fmt.Sprintf(`SUB status.c1.engine 7 AFTER {"epoch":%q,"seen":{"engine":1,"tool":9}}`, epoch))
	b.expectTexts("7", "lost")
}

func TestSubAfterStartsFromPresentWithNoticeIfNotResumed(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	r.changeGrantOfAlice(func(c *jwt.UserClaims) { c.Pub.Deny.Add("edge.c1.history") })
	epoch := r.storeCached("status.c1.*", slices.Repeat([]string{"engine"}, 66)...)
	var clients []*testClient
	for _, c := range []struct{ why, user, name, subject, position string }{
		{"a long backlog", "bob", "", "status.c1.*", `{"epoch":"EPOCH","after":1}`},
		{"not cached", "bob", "", "status.c1.engine", `{"epoch":"EPOCH","after":65}`},
		{"another epoch", "bob", "", "status.c1.*", `{"epoch":"other","after":65}`},
		{"no epoch", "bob", "", "status.c1.*", `{"after":65}`},
		{"ahead of the stream", "bob", "", "status.c1.*", `{"epoch":"EPOCH","after":99}`},
		{"not JSON", "bob", "", "status.c1.*", `65`},
		{"a resumable connection", "bob", tabName, "status.c1.*", `{"epoch":"EPOCH","after":65}`},
		{"no access to the history", "alice", "", "status.c1.*", `{"epoch":"EPOCH","after":65}`},
	} {
		b := r.loginNamed(c.user, c.name)
		b.send("SUB "+c.subject+" 7 AFTER "+strings.ReplaceAll(c.position, "EPOCH", epoch), "PING")
		if line := b.readLine(); !strings.HasSuffix(line, " 7 28 28\tNATS/1.0 409 Not Resumed\r\n\r\n") {
			t.Fatalf("%s: got %q", c.why, line)
		}
		b.expect("PONG")
		clients = append(clients, b)
	}
	r.storeAll("engine", "live")
	for _, b := range clients {
		b.expectTexts("7", "live")
	}
}
