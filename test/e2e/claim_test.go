//go:build e2e

package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestClaimIsValidated(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	for _, tt := range []struct {
		name        string
		claim       any
		code        int
		explanation string
	}{
		{"an id", []string{"other", "alice-1"}, 200, `the token lists "alice-1"`},
		{"a prefix", []string{"alice-*"}, 200, `the token lists "alice-1"`},
		{"the longest list", append(slices.Repeat([]string{"c"}, 999), "alice-1"), 200, `the token lists "alice-1"`},
		{"no claim", nil, 404, "gives access to no conversation"},
		{"an empty list", []string{}, 404, "gives access to no conversation"},
		{"a prefix without its star", []string{"alice-"}, 404, `does not list "alice-1": it has [alice-]`},
		{"another letter case", []string{"Alice-*"}, 404, `A token of alice does not list "alice-1"`},
		{"a string", "alice-1", 401, "it is not a list of strings"},
		{"a number", []any{"alice-1", 7}, 401, "it is not a list of strings"},
		{"a subject", []string{"alice-1", "alice.>"}, 401, `entry 2 is "alice.>"`},
		{"two ids in one entry", []string{"x alice-1"}, 401, "entry 1 is"},
		{"a star in the middle", []string{"a*-1"}, 401, "entry 1 is"},
		{"an empty entry", []string{""}, 401, "it is empty"},
		{"a bare star", []string{"*"}, 401, "directory.allow_all"},
		{"too many entries", slices.Repeat([]string{"c"}, 1001), 401, "it has 1001, at most 1000"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			token := signedToken(t, s, jwt.MapClaims{"sub": "alice", "conversations": tt.claim})
			s.wantReply(t, token, "GET /v1/conversations/alice-1/history", "", tt.code)
			wantContains(t, "why", s.run(t, "why", "--token", token, "--conversation", "alice-1"), tt.explanation)
		})
	}
}

func TestClaimSettings(t *testing.T) {
	t.Parallel()
	config := writeConfig(t, `directory { kind: token, claim: "https://example.com/rooms", allow_all: true, custom_categories: [billing, b, c, d, e] }`)
	s := startStatuswire(t, "--config", config)
	service := builtInToken(t, s, "service")
	s.wantReply(t, service, "POST /v1/conversations/new/statuses", `{"category":"billing","text":"paid"}`, 200)
	s.wantReply(t, service, "POST /v1/conversations/new/statuses", `{"category":"other","text":"x"}`, 400, "unknown_category")
	token := s.run(t, "token", "--user", "alice", "--conversation", "*", "--config", config)
	s.wantReply(t, token, "GET /v1/conversations/new/history", "", 200, "paid")
	all := connectWithClaim(t, s, token).follow(t, "status.new.*")
	publishTexts(t, s, "status.new.e", "eleventh")
	if got := nextText(t, all); got != "eleventh" {
		t.Errorf("the wildcard got %q", got)
	}
	s.wantReply(t, claimToken(t, s, "new"), "GET /v1/conversations/new/history", "", 404)
	wantContains(t, "create", s.command(t, "", "conversation", "create", "new", "--owner", "alice").err, "kind: token", "publish to any id")
}

func TestBuiltInDirectoryIgnoresClaim(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "own", "--owner", "alice")
	s.run(t, "conversation", "create", "foreign", "--owner", "bob")
	s.wantReply(t, claimToken(t, s, "foreign"), "GET /v1/conversations/foreign/history", "", 404)
	s.wantReply(t, signedToken(t, s, jwt.MapClaims{"sub": "alice", "conversations": 7}), "GET /v1/conversations/own/history", "", 200)
}

func TestRenewalWithFewerConversationsEndsTheOthers(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	service := builtInToken(t, s, "service")
	s.wantReply(t, service, "PUT /v1/conversations/lost/runs/r1", `{}`, 200)
	both := claimToken(t, s, "kept", "lost")
	renewed, unchanged := connectWithClaim(t, s, both), connectWithClaim(t, s, both)
	kept, lost, stays := renewed.follow(t, "status.kept.info"), renewed.follow(t, "status.lost.info"), unchanged.follow(t, "status.lost.info")
	feed := renewed.followLatest(t)
	for feed.next() != "ready" {
	}

	renewed.renew(t, claimToken(t, s, "kept", "gained"))
	wantContains(t, "the error", receiveFrom(t, renewed.errors).Error(), "status.lost.info", "access_ended")
	gained := renewed.follow(t, "status.gained.info")
	for _, c := range []string{"lost", "kept", "gained"} {
		publishTexts(t, s, "status."+c+".info", "in "+c)
	}
	if got := []string{nextText(t, kept), nextText(t, gained), nextText(t, stays)}; fmt.Sprint(got) != "[in kept in gained in lost]" {
		t.Errorf("got %q", got)
	}
	if m, err := lost.NextMsg(0); err == nil {
		t.Errorf("the lost subscription got %s", m.Data)
	}
	awaited := []string{"removed lost", "status kept in kept", "status gained in gained"}
	for len(awaited) > 0 {
		event := feed.next()
		if strings.Contains(event, "in lost") {
			t.Fatalf("the feed sent %q", event)
		}
		awaited = slices.DeleteFunc(awaited, func(want string) bool { return want == event })
	}
}

func TestLatestFeedFollowsPrefix(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	publishTexts(t, s, "status.alice-1.info", "stored")
	publishTexts(t, s, "status.bob-1.info", "secret")
	feed := connectWithClaim(t, s, claimToken(t, s, "alice-*")).followLatest(t)
	feed.expect("status alice-1 stored", "ready")
	publishTexts(t, s, "status.bob-2.info", "secret")
	publishTexts(t, s, "status.alice-2.info", "new")
	feed.expect("status alice-2 new")
	s.run(t, "conversation", "delete", "alice-1")
	for event := feed.next(); event != "removed alice-1"; event = feed.next() {
		if strings.Fields(event)[1] != "alice-1" {
			t.Fatalf("the feed sent %q", event)
		}
	}
	other := connectWithClaim(t, s, claimToken(t, s, "alice-1*", "named")).followLatest(t)
	other.expect("empty named", "ready")
	publishTexts(t, s, "status.alice-1.info", "again")
	other.expect("status alice-1 again")
	publishTexts(t, s, "status.alice-2.info", "goes on")
	feed.expect("status alice-2 goes on") // its token is older than the deletion
}

func TestRunsPresenceAndDeletionWithAccessInToken(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, accessInToken)
	service := builtInToken(t, nodes[0], "service")
	acting := httpPublisher{nodes[0], "", ""}.withKey(t, "backend", "--act-for-users").token
	for i, s := range nodes { // one of them owns the runs
		id := fmt.Sprint("alice-", i)
		base := "/v1/conversations/" + id
		own, other := claimToken(t, s, "alice-*"), claimToken(t, s, "elsewhere")
		s.wantReply(t, service, "PUT "+base+"/runs/r1", `{}`, 200)
		s.wantReply(t, service, "POST "+base+"/statuses", `{"category":"engine","run":"r1","append":"answer","text":"secret"}`, 200)
		tab := connectWithClaim(t, s, own).follow(t, "status."+id+".info")
		s.wantReply(t, own, "GET "+base, "", 200, `"user":"alice"`)
		s.wantReply(t, own, "GET "+base+"/runs/r1", "", 200, "secret")

		link := s.share(t, id).token
		s.wantReply(t, link, "GET "+base+"/runs/r1", "", 200, "secret")
		s.wantReply(t, link, "POST "+base+"/runs/r1/cancel", `{}`, http.StatusForbidden)
		s.wantReply(t, other, "POST "+base+"/runs/r1/cancel", `{}`, http.StatusNotFound)
		s.wantReply(t, acting, "POST "+base+"/runs/r1/cancel", `{"user":"alice"}`, http.StatusForbidden, "send the request with a token of that user")
		s.wantReply(t, own, "POST "+base+"/runs/r1/cancel", `{}`, 200, "cancel_requested")

		nodes[(i+1)%3].run(t, "conversation", "delete", id)
		s.wantReply(t, own, "GET "+base+"/runs/r1", "", http.StatusNotFound)
		s.wantReply(t, link, "GET "+base+"/history", "", http.StatusNotFound)
		own = claimToken(t, s, "alice-*")
		next := connectWithClaim(t, s, own).follow(t, "status."+id+".info")
		publishTexts(t, s, "status."+id+".info", "later")
		if got := nextText(t, tab); got != deletionText {
			t.Errorf("the open subscription got %q", got)
		}
		if _, history := s.send(t, own, "GET "+base+"/history", ""); strings.Contains(history, "secret") {
			t.Errorf("the history right after the deletion is %s", history)
		}
		if got := nextText(t, next); got != "later" { // until then, the history may lack it
			t.Errorf("a new subscription got %q", got)
		}
		if _, history := s.send(t, own, "GET "+base+"/history", ""); strings.Contains(history, "secret") || !strings.Contains(history, "later") {
			t.Errorf("the history after the deletion is %s", history)
		}
	}
}

func TestNativeListenerWithAccessInToken(t *testing.T) {
	t.Parallel()
	s, address := startNative(t, accessInToken)
	s.wantReply(t, builtInToken(t, s, "service"), "PUT /v1/conversations/c1/runs/r1", `{}`, 200)
	token := claimToken(t, s, "c1")
	nc := connectNative(t, address, fmt.Sprintf("alice.%x", sha256.Sum256([]byte(token))), token)
	for _, tt := range []struct{ token, want string }{{claimToken(t, s, "c2"), "not found or not yours"}, {token, "cancel_requested"}} {
		request := &nats.Msg{Subject: "edge.c1.run", Header: nats.Header{"Authorization": {"Bearer " + tt.token}}, Data: []byte(`{"op":"cancel","run":"r1"}`)}
		reply, err := nc.RequestMsg(request, testkit.WaitLimit)
		testkit.Must(t, err)
		wantContains(t, "the reply", string(reply.Data), tt.want)
	}
}

func TestWhyWithAccessInToken(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	question := []string{"why", "--user", "alice", "--conversation", "c1"}
	wantContains(t, "why, before the login", s.run(t, question...), "unknown: ask while the user is connected", "why --token")
	tab := connectWithClaim(t, s, claimToken(t, s, "c2"))
	tab.follow(t, "status.c1.*")
	wantContains(t, "why, while connected", s.run(t, question...), `A token of alice does not list "c1"`, "it has [c2]")
	remote := runCLI(t, s.Bin, "", "why", "--server", s.Admin, "--key-token-file", writeConfig(t, builtInToken(t, s, "operator")),
		"--token", claimToken(t, s, "c*"), "--conversation", "c1")
	wantContains(t, "why, for another token", remote.out+remote.err, `the token lists "c1"`, "alice has access")
	tab.Close()
	s.waitForNoSessions(t, "alice")
	testkit.Eventually(t, "the refusal is the cause", func() bool {
		return strings.HasPrefix(s.run(t, question...), `cause       A token of alice does not list "c1"`)
	})
}
