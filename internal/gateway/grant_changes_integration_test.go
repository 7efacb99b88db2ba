//go:build integration

package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/gateway"
)

// A user who cycles through more conversations than a grant can hold must not cause a login
// decision for every request.
func TestRequestsBeyondGrantCapacityAreRateLimited(t *testing.T) {
	t.Parallel()
	const budget, conversations = 110, 130
	r := newFixture(t, withGrantChangeLimit(budget))
	r.handleJoin()
	r.addConversations("alice", conversations)
	b := r.login("alice")
	other := r.login("alice/second") // the limit is shared per user
	b.sub("_INBOX.a", "1")
	other.sub("_INBOX.a", "1")
	logins := r.callout.count()
	refused := 0
	for i := range 3 * conversations {
		from := b
		if i%2 == 1 {
			from = other
		}
		line := from.requestPresence(fmt.Sprintf("c%d", i%conversations))
		if !strings.HasPrefix(line, "-ERR") {
			continue
		}
		refused++
		want := fmt.Sprintf(`-ERR 'Permissions Violation for Publish to "edge.c%d.presence": more than %d grant changes within a minute: try again in `, i%conversations, budget)
		if !strings.HasPrefix(line, want) {
			t.Fatalf("got %q, want %q", line, want)
		}
	}
	if n := r.callout.count() - logins; n != budget {
		t.Fatalf("%d login decisions, %d are allowed", n, budget)
	}
	if refused == 0 {
		t.Fatal("nothing was refused")
	}
}

func TestGrantKeepsRecentlyUsedConversations(t *testing.T) {
	t.Parallel()
	const others = 130
	r := newFixture(t, gateway.Options{})
	r.handleJoin()
	r.addConversations("alice", others)
	r.members.set("hot", "alice", true)
	b := r.login("alice")
	b.sub("_INBOX.a", "1")
	b.requestPresence("hot")
	logins := r.callout.count()
	for i := range others {
		for _, c := range []string{fmt.Sprintf("c%d", i), "hot"} {
			if line := b.requestPresence(c); !strings.Contains(line, "_INBOX.a") {
				t.Fatal(line)
			}
		}
	}
	if n := r.callout.count() - logins; n != others {
		t.Fatalf("%d login decisions for %d new conversations", n, others)
	}
	// The 99 most recent conversations are still covered; older ones are not.
	for i := others - 1; i > others-100; i-- {
		b.requestPresence(fmt.Sprintf("c%d", i))
	}
	if n := r.callout.count() - logins; n != others {
		t.Fatalf("%d login decisions after those that were used last", n)
	}
	b.requestPresence("c0")
	if n := r.callout.count() - logins; n != others+1 {
		t.Fatalf("%d login decisions: the first one is still covered", n)
	}
}
