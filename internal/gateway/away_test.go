package gateway_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestSubscriptionsRequestTakesLeftConversations(t *testing.T) {
	t.Parallel()
	b := newResumeFixture(t).login("alice")
	b.sub("_INBOX.a", "9")
	b.sub("status.c1.*", "1")
	for payload, want := range map[string]string{
		`{"away":["c1","not an id"]}`: `{"keep":[]}`,
		`{"away":[]}`:                 `{"keep":[]}`,
		`{"away":"c1"}`:               "away must be a list",
		`{"away":[1]}`:                "away must be a list",
		`{"away":[""` + strings.Repeat(`,""`, 1024) + `]}`: "at most 1024",
		`{"other":1}`: `{"subscriptions":[`,
		`anything`:    `{"subscriptions":[`,
	} {
		b.send(fmt.Sprintf("PUB gateway.subscriptions _INBOX.a %d", len(payload)), payload)
		if got := b.expectMsg("_INBOX.a "); !strings.Contains(got, want) {
			t.Errorf("%.40s: got %s, want %q", payload, got, want)
		}
	}
}
