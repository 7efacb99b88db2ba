//go:build e2e

package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRevokedTokenWithoutIssueTimeIsToldTheCause(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "token", "revoke", "--user", "alice")
	s.run(t, "token", "revoke", "--jti", "leaked")
	for _, tt := range []struct {
		claims jwt.MapClaims
		want   string
	}{
		{jwt.MapClaims{"sub": "alice", "iat": nil}, "with the claim iat"},
		{jwt.MapClaims{"sub": "alice", "iat": 1_000_000}, `get a fresh one"`},
		{jwt.MapClaims{"sub": "bob", "jti": "leaked"}, `get a fresh one"`},
	} {
		s.wantReply(t, signedToken(t, s, tt.claims), "GET /v1/conversations/c1", "", http.StatusUnauthorized, "token_revoked", tt.want)
	}
	_, err := nats.Connect(s.WS, nats.Token(signedToken(t, s, jwt.MapClaims{"sub": "alice", "iat": nil})), nats.Timeout(testkit.WaitLimit))
	wantContains(t, "the login", fmt.Sprint(err), "with the claim iat")
}

// The steps are those of "Reuse an id" in the guide.
func TestPreviousUserOfAnIDReadsNothingOfTheNext(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	previous := signedToken(t, s, jwt.MapClaims{"sub": "alice", "iat": time.Now().Unix(), "conversations": []string{"desk"}})
	tab := connectWithClaim(t, s, previous)
	open := tab.follow(t, "status.desk.*")
	link := s.share(t, "desk")
	publishTexts(t, s, "status.desk.info", "of alice")
	if got := nextText(t, open); got != "of alice" {
		t.Fatalf("got %q", got)
	}

	s.run(t, "token", "revoke", "--user", "alice")
	s.run(t, "conversation", "delete", "desk")
	next := signedToken(t, s, jwt.MapClaims{"sub": "bob", "conversations": []string{"desk"}})
	publishTexts(t, s, "status.desk.info", "of bob")

	const history = "GET /v1/conversations/desk/history"
	if _, reply := s.send(t, next, history, ""); !strings.Contains(reply, "of bob") || strings.Contains(reply, "of alice") {
		t.Errorf("the next user reads %s", reply)
	}
	s.wantReply(t, previous, history, "", http.StatusUnauthorized)
	s.wantReply(t, link.token, history, "", http.StatusNotFound)
	testkit.Eventually(t, "the previous user's page is closed", tab.IsClosed)
	if got := tab.Stats().InMsgs; got != 1 {
		t.Errorf("the previous user's page got %d messages", got)
	}
}

func TestClaimInsideAnObject(t *testing.T) {
	t.Parallel()
	nested := jwt.MapClaims{"sub": "alice", "app_metadata": map[string]any{"conversations": []string{"c1"}}}
	dotted := jwt.MapClaims{"sub": "alice", "app_metadata.conversations": []string{"c1"}}
	for _, tt := range []struct {
		claim          string
		nested, dotted int
		warns          bool
	}{
		{`["app_metadata", "conversations"]`, 200, 404, false},
		{`"app_metadata.conversations"`, 404, 200, true},
		{`["app_metadata.conversations"]`, 404, 200, false},
		{`["app_metadata", "conversations", "deeper"]`, 401, 404, false},
	} {
		config := writeConfig(t, "directory { kind: token, claim: "+tt.claim+" }")
		s := startStatuswire(t, "--config", config)
		s.wantReply(t, signedToken(t, s, nested), "GET /v1/conversations/c1", "", tt.nested)
		s.wantReply(t, signedToken(t, s, dotted), "GET /v1/conversations/c1", "", tt.dotted)
		s.wantReply(t, s.run(t, "token", "--user", "alice", "--conversation", "c1", "--config", config), "GET /v1/conversations/c1", "", 200)
		checked := runCLI(t, s.Bin, "", "check", "--config", config)
		if warns := strings.Contains(checked.out+checked.err, "one name with dots"); warns != tt.warns {
			t.Errorf("%s: check prints %s%s", tt.claim, checked.out, checked.err)
		}
		testkit.Must(t, s.Stop())
	}
}

// The numbers are those of the guide.
func TestHowManyIDsFitInAToken(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	tokenWith := func(count int) string {
		ids := make([]string, count)
		for i := range ids {
			ids[i] = fmt.Sprintf("%08d-0000-4000-8000-000000000000", i)
		}
		return signedToken(t, s, jwt.MapClaims{"sub": ids[0], "iat": time.Now().Unix(), "conversations": ids})
	}
	connectWithClaim(t, s, tokenWith(380))
	s.wantReply(t, tokenWith(400), "GET /v1/conversations/c1", "", http.StatusUnauthorized, "token_too_long")
	if header, cookie := len(tokenWith(140)), len(tokenWith(70)); header > 8000 || cookie > 4000 {
		t.Errorf("the tokens have %d and %d bytes", header, cookie)
	}
}

func TestNativeInboxKeepsTokensApart(t *testing.T) {
	t.Parallel()
	s, address := startNative(t, accessInToken)
	publishTexts(t, s, "status.secret.info", "private")
	inboxOf := func(token string) string { return fmt.Sprintf("alice.%x", sha256.Sum256([]byte(token))) }
	wide, narrow := claimToken(t, s, "open", "secret"), claimToken(t, s, "open")
	other := connectNative(t, address, inboxOf(narrow), narrow)
	for _, subject := range []string{"_INBOX_user.alice.>", "_INBOX_user.alice.*.>", "_INBOX_user." + inboxOf(wide) + ".>"} {
		_, err := other.SubscribeSync(subject)
		testkit.Must(t, err)
		testkit.Must(t, other.FlushTimeout(testkit.WaitLimit))
		wantContains(t, "the error", fmt.Sprint(other.LastError()), "Permissions Violation", subject)
	}
	testkit.Eventually(t, "the log names the right prefix", func() bool { return strings.Contains(s.Log(), "SHA-256 of the token") })
	reply, err := connectNative(t, address, inboxOf(wide), wide).Request("edge.secret.history", nil, testkit.WaitLimit)
	testkit.Must(t, err)
	wantContains(t, "the history", string(reply.Data), "private")
	_, err = other.Request("edge.open.join", nil, testkit.WaitLimit)
	testkit.Must(t, err)
}

func TestConversationWithOnlyARunIsListed(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, accessInToken+"retention { max_bytes: 1MB }\n")
	service := builtInToken(t, nodes[0], "service")
	nodes[0].wantReply(t, service, "PUT /v1/conversations/alice-1/runs/r1", `{}`, 200)
	nodes[0].wantReply(t, service, "PUT /v1/conversations/alice-1/runs/r1/questions/q", `{"text":"Go?"}`, 200)
	publishTexts(t, nodes[0], "status.alice-2.info", "expires")
	displaceStatuses(t, nodes[0], func(string) {})
	var feeds []latestFeed
	for _, s := range nodes { // one of them owns the runs
		feed := connectWithClaim(t, s, claimToken(t, s, "alice-*")).followLatest(t)
		feed.expect("empty alice-1", "ready")
		feeds = append(feeds, feed)
		listed := s.run(t, "conversation", "list", "--json")
		if wantContains(t, "the list", listed, "alice-1", "bob-11"); strings.Contains(listed, "alice-2") {
			t.Errorf("the list is %s", listed)
		}
	}
	wantContains(t, "a user's list", nodes[0].command(t, "", "conversation", "list", "--owner", "alice").err, "the user's token lists them")
	nodes[0].run(t, "conversation", "delete", "alice-1")
	for _, feed := range feeds {
		for feed.next() != "removed alice-1" {
		}
	}
}

func TestChangeOfKindKeepsLinksAndData(t *testing.T) {
	t.Parallel()
	const warning = "directory.kind has changed"
	s := startStatuswire(t)
	restart := func(config string, warnings ...string) {
		t.Helper()
		testkit.Must(t, s.Stop())
		s = startStatuswireIn(t, s.DataDir, "--config", writeConfig(t, config))
		log := s.logWithBanner(t)
		if wantContains(t, "the log", log, warnings...); len(warnings) == 0 && strings.Contains(log, warning) {
			t.Errorf("the log is %s", log)
		}
	}
	wantHistory := func(link sharedLink, c, text string) {
		t.Helper()
		s.wantReply(t, link.token, "GET /v1/conversations/"+c+"/history", "", http.StatusOK, text)
	}
	s.run(t, "conversation", "create", "first", "--owner", "alice", "--category", "billing")
	publishTexts(t, s, "status.first.info", "with a directory")
	first := s.share(t, "first")
	restart("")

	restart(accessInToken, warning, "(1 conversations) are kept", "directory.custom_categories", "billing")
	wantHistory(first, "first", "with a directory")
	publishTexts(t, s, "status.second.info", "deleted")
	ended := s.share(t, "second")
	s.run(t, "conversation", "delete", "second")
	publishTexts(t, s, "status.second.info", "with a token")
	second := s.share(t, "second")
	restart(accessInToken)

	restart("", warning, "until you create or import it")
	restart("")
	s.run(t, "conversation", "create", "second", "--owner", "alice")
	wantHistory(first, "first", "with a directory")
	wantHistory(second, "second", "with a token")
	s.wantReply(t, ended.token, "GET /v1/conversations/second/history", "", http.StatusNotFound)

	s.run(t, "conversation", "delete", "second")
	s.run(t, "conversation", "create", "second", "--owner", "bob")
	s.wantReply(t, second.token, "GET /v1/conversations/second/history", "", http.StatusNotFound)
}

func TestTokenThatGivesAccessNeedsIssuedAt(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	const request = "GET /v1/conversations/c1"
	claims := jwt.MapClaims{"sub": "alice", "conversations": []string{"c1"}, "iat": nil}
	s.wantReply(t, signedToken(t, s, claims), request, "", http.StatusUnauthorized, "token_bad_claim", "iat is missing")
	claims["iat"] = 0
	s.wantReply(t, signedToken(t, s, claims), request, "", http.StatusUnauthorized, "iat is missing")
	claims["iat"] = time.Now().Unix()
	s.wantReply(t, signedToken(t, s, claims), request, "", http.StatusOK)
}
