//go:build e2e

package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// wantOnly checks that every kind of read shows the text of a user's own run in c1, and no other.
func wantOnly(t *testing.T, s *statuswire, token, own, other string) {
	t.Helper()
	for _, path := range []string{"/v1/conversations/c1", "/v1/conversations/c1/history", "/v1/conversations/c1/runs"} {
		testkit.Eventually(t, path+" shows "+own, func() bool {
			_, body := s.send(t, token, "GET "+path, "")
			if strings.Contains(body, other) {
				t.Fatalf("%s shows %s: %s", path, other, body)
			}
			return strings.Contains(body, own)
		})
	}
	if events := latestUntil(t, s, token, `"runs":[`); strings.Contains(events, other) {
		t.Errorf("the latest feed shows %s: %s", other, events)
	}
	s.wantReply(t, token, "GET /v1/conversations/c1/runs/"+own, "", http.StatusOK)
	s.wantReply(t, token, "GET /v1/conversations/c1/runs/"+other, "", http.StatusNotFound)
	s.wantReply(t, token, "POST /v1/conversations/c1/runs/"+other+"/cancel", "{}", http.StatusNotFound)
}

// latestUntil returns the events of a new latest feed, up to the first that contains a text.
func latestUntil(t *testing.T, s *statuswire, token, text string) (events string) {
	t.Helper()
	client := connectWithClaim(t, s, token)
	defer client.Close()
	feed := client.follow(t, "latest.@me")
	for !strings.Contains(events, text) {
		m, err := feed.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		events += string(m.Data)
	}
	return events
}

// startNamedRun stores a run in c1 whose id, title and text are the name.
func startNamedRun(t *testing.T, s *statuswire, name string) {
	t.Helper()
	service := builtInToken(t, s, "service")
	testkit.Eventually(t, "the run starts", func() bool {
		code, _ := s.send(t, service, "PUT /v1/conversations/c1/runs/"+name, `{"title":"`+name+`"}`)
		return code == http.StatusOK
	})
	s.wantReply(t, service, "POST /v1/conversations/c1/statuses", `{"category":"engine","run":"`+name+`","append":"answer","text":"`+name+`"}`, 200)
}

func TestDeletionRevokesIdForOlderTokens(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	startNamedRun(t, s, "first-job")
	unused := claimToken(t, s, "c1", "c2")
	withPrefix := claimToken(t, s, "c*")
	fromFastClock := signedToken(t, s, jwt.MapClaims{"sub": "alice", "conversations": []string{"c1", "c2"}, "iat": time.Now().Unix() + 4})
	s.wantReply(t, fromFastClock, "GET /v1/conversations/c1", "", http.StatusOK)
	client := connectWithClaim(t, s, withPrefix)
	member, err := client.QueueSubscribeSync("status.c1.*", "group")
	testkit.Must(t, err)
	testkit.Must(t, client.Flush())

	s.run(t, "conversation", "delete", "c1")
	next := signedToken(t, s, jwt.MapClaims{"sub": "carol", "conversations": []string{"c1"}})
	startNamedRun(t, s, "second-job")
	wantOnly(t, s, next, "second-job", "first-job")
	if got := nextText(t, member); got != deletionText {
		t.Errorf("the member of a queue group got %q", got)
	}
	for _, old := range []string{unused, withPrefix, fromFastClock} {
		for _, path := range []string{"", "/history", "/runs", "/runs/second-job"} {
			s.wantReply(t, old, "GET /v1/conversations/c1"+path, "", http.StatusNotFound, "not_theirs")
		}
		s.wantReply(t, old, "POST /v1/conversations/c1/runs/second-job/cancel", "{}", http.StatusNotFound, "not_theirs")
		s.wantReply(t, old, "GET /v1/conversations/c2", "", http.StatusOK)
		if latest := latestUntil(t, s, old, `"ready"`); strings.Contains(latest, `"c1"`) {
			t.Errorf("an old token lists %s", latest)
		}
	}
	why := s.command(t, unused, "why", "--token-file", "-", "--conversation", "c1")
	wantContains(t, "why", why.out, "was issued before that was deleted")
}

// changingDirectory has at most the conversation c1.
type changingDirectory struct {
	mu      sync.Mutex
	members []string // nil if c1 is missing
}

func (d *changingDirectory) set(members ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.members = members
}

func (d *changingDirectory) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q struct{ Conversation, User string }
	_ = json.NewDecoder(r.Body).Decode(&q)
	d.mu.Lock()
	defer d.mu.Unlock()
	isMember := slices.Contains(d.members, q.User)
	reply := map[string]any{"allowed": q.Conversation == "c1" && (isMember || q.User == "" && d.members != nil), "ttl": "0s"}
	if q.Conversation == "" && q.User != "" {
		reply = map[string]any{"conversations": map[bool][]string{true: {"c1"}}[isMember]}
	}
	_ = json.NewEncoder(w).Encode(reply)
}

func TestExternalDirectoryPassesIdOn(t *testing.T) {
	t.Parallel()
	directory := new(changingDirectory)
	backend := httptest.NewServer(directory)
	t.Cleanup(backend.Close)
	dir := t.TempDir()
	settings := `directory { kind: http, url: "` + backend.URL + `", plain_http: true, secret_file: "secret", timeout: 10s }`
	writePrivate(t, dir, map[string]string{"secret": strings.Repeat("s", 32), "statuswire.conf": settings})
	s := startStatuswire(t, "--config", dir+"/statuswire.conf")
	tokenOf := func(user string) string { return signedToken(t, s, jwt.MapClaims{"sub": user}) }
	await := func(user string, want int) {
		t.Helper()
		testkit.Eventually(t, "the directory's change applies to "+user, func() bool {
			code, _ := s.send(t, tokenOf(user), "GET /v1/conversations/c1", "")
			return code == want
		})
	}
	directory.set("alice")
	startNamedRun(t, s, "first-job")
	wantOnly(t, s, tokenOf("alice"), "first-job", "second-job")

	directory.set() // by mistake
	await("alice", http.StatusNotFound)
	directory.set("alice", "bob")
	await("bob", http.StatusOK)
	wantOnly(t, s, tokenOf("bob"), "first-job", "second-job")

	directory.set()
	await("alice", http.StatusNotFound)
	directory.set("carol")
	startNamedRun(t, s, "second-job")
	service := builtInToken(t, s, "service")
	s.wantReply(t, service, "POST /v1/conversations/c1/statuses", `{"category":"engine","run":"first-job","text":"first-job"}`, http.StatusNotFound)
	wantOnly(t, s, tokenOf("carol"), "second-job", "first-job")

	testkit.Must(t, s.Stop())
	s = startStatuswireIn(t, s.DataDir, "--config", dir+"/statuswire.conf")
	wantOnly(t, s, tokenOf("carol"), "second-job", "first-job")

	directory.set("alice") // its database was restored
	await("alice", http.StatusOK)
	wantOnly(t, s, tokenOf("alice"), "first-job", "second-job")

	page := connectWithClaim(t, s, tokenOf("alice")).follow(t, "status.c1.info")
	directory.set()
	s.run(t, "conversation", "delete", "c1")
	if got := nextText(t, page); got != deletionText {
		t.Errorf("the open page got %q", got)
	}
}
