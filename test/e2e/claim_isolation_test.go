//go:build e2e

package e2e

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var claimSeed = flag.Uint64("claim-seed", 1, "seed of TestTwoTokensOfOneUserShareNothing")

// tokenSide is one of a user's two tokens. Each status and run of its conversation has the secret.
type tokenSide struct{ token, conversation, secret string }

// isolationStep makes a token ask for a conversation in one way, and returns all that it was shown.
type isolationStep func(t *testing.T, s *statuswire, token, conversation string) string

// isolationSteps share one connection name, so that each finds the checkpoints of the other token.
func isolationSteps(publish func()) map[string]isolationStep {
	steps := map[string]isolationStep{}
	for transport := range transportClients {
		steps[transport] = func(t *testing.T, s *statuswire, token, conversation string) string {
			tab := newTransportClient(t, transport, s, token)
			if named, ok := tab.(*natsTransport); ok {
				named.name = tabID
				named.events = make(chan clientEvent, 10_000) // the replay may come before the PONG
			}
			defer tab.disconnect()
			if code := tab.subscribe(subscribeOptions{conversation: conversation}); code != "" {
				return code
			}
			publish()
			return tab.next().text
		}
	}
	for _, path := range []string{"", "/history", "/runs", "/runs/r1"} {
		steps["GET "+path] = func(t *testing.T, s *statuswire, token, conversation string) string {
			_, body := s.send(t, token, "GET /v1/conversations/"+conversation+path, "")
			return body
		}
	}
	steps["GET latest"] = func(t *testing.T, s *statuswire, token, _ string) string {
		_, body := s.send(t, token, "GET /v1/latest?follow=false", "")
		return body
	}
	for verb, body := range map[string]string{"join": "", "history": "{}", "run": `{"op":"get","run":"r1"}`} {
		steps["request "+verb] = func(t *testing.T, s *statuswire, token, conversation string) string {
			c := connectWithClaim(t, s, token, nats.Name(tabID))
			defer c.Close()
			return c.firstAnswer(t, func(inbox string) error { return c.PublishRequest("edge."+conversation+"."+verb, inbox, []byte(body)) })
		}
	}
	steps["join at login"] = func(t *testing.T, s *statuswire, token, conversation string) string {
		nc, err := nats.Connect(s.WS, nats.UserInfo(conversation, token), nats.Timeout(testkit.WaitLimit))
		if err != nil {
			return err.Error()
		}
		defer nc.Close()
		reply, err := nc.Request("edge."+conversation+".join", nil, testkit.WaitLimit)
		testkit.Must(t, err)
		return string(reply.Data)
	}
	return steps
}

// firstAnswer returns the first reply to a request, or the error that refuses it.
func (c claimClient) firstAnswer(t *testing.T, request func(inbox string) error) string {
	t.Helper()
	inbox, replies := nats.NewInbox(), make(chan *nats.Msg, 10_000)
	_, err := c.ChanSubscribe(inbox, replies)
	testkit.Must(t, err)
	testkit.Must(t, request(inbox))
	answers := make(chan string, 1)
	go func() {
		select {
		case m := <-replies:
			answers <- string(m.Data)
		case err := <-c.errors:
			answers <- err.Error()
		case <-t.Context().Done():
		}
	}()
	return receiveFrom(t, answers)
}

// Alice holds two tokens. Each keeps a connection and a feed open on every node, so that whatever the
// server keeps for a user has both conversations in it.
func TestTwoTokensOfOneUserShareNothing(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, accessInToken+"phoenix { enabled: true }\nlimits { subscription_changes: 10000, grant_changes: 10000 }")
	sides := []tokenSide{
		{claimToken(t, nodes[0], "work-*"), "work-1", "payroll"},
		{claimToken(t, nodes[0], "home"), "home", "birthday"},
	}
	js := serviceJetStream(t, nodes[0])
	publish := func() {
		for _, side := range sides {
			_, err := js.Publish("status."+side.conversation+".info", fmt.Appendf(nil, `{"text":%q}`, side.secret))
			testkit.Must(t, err)
		}
	}
	publish()
	feeds := map[tokenSide][]latestFeed{}
	for _, side := range sides {
		nodes[0].wantReply(t, builtInToken(t, nodes[0], "service"), "PUT /v1/conversations/"+side.conversation+"/runs/r1", fmt.Sprintf(`{"title":%q}`, side.secret), 200)
		for _, s := range nodes {
			c := connectWithClaim(t, s, side.token)
			c.follow(t, "status."+side.conversation+".*")
			feeds[side] = append(feeds[side], c.followLatest(t))
		}
	}

	steps := isolationSteps(publish)
	names := slices.Sorted(maps.Keys(steps))
	random := rand.New(rand.NewPCG(*claimSeed, 0))
	for i := range 30 * len(names) {
		name, s := names[i%len(names)], nodes[random.IntN(3)]
		holder := random.IntN(2)
		own, other, asked := sides[holder], sides[1-holder], sides[random.IntN(2)]
		shown := steps[name](t, s, own.token, asked.conversation)
		if strings.Contains(shown, other.secret) {
			t.Fatalf("step %d, %s: the token for %s was shown %s", i, name, own.conversation, shown)
		}
		if asked == own && !strings.Contains(shown, own.secret) {
			t.Fatalf("step %d, %s: the token for %s was shown only %s", i, name, own.conversation, shown)
		}
		isRefused := strings.Contains(shown, "not_theirs") || strings.Contains(shown, "Authorization Violation")
		if asked == other && name != "GET latest" && !isRefused {
			t.Fatalf("step %d, %s: the token for %s was not refused: %s", i, name, own.conversation, shown)
		}
	}
	for side, all := range feeds {
		for _, feed := range all {
			for range max(1, len(feed.events)) {
				if event := feed.next(); event != "ready" && strings.Fields(event)[1] != side.conversation {
					t.Errorf("the feed of the token for %s sent %q", side.conversation, event)
				}
			}
		}
	}
}
