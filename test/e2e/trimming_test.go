//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const (
	trimmedStore = accessInToken + "retention { max_bytes: 16MB }\n"
	trimmedLog   = "trimming a conversation that exceeds its share"
	shortenedLog = "retention.max_bytes is shortening the history"
)

// publishMany publishes as fast as the server acknowledges, to the subjects in turn.
func publishMany(t *testing.T, s *statuswire, statuses, size int, subjects ...string) {
	t.Helper()
	js := serviceJetStream(t, s)
	payload := fmt.Appendf(nil, `{"text":%q}`, strings.Repeat("x", size))
	const window = 200
	var pending [window]nats.PubAckFuture
	for i := range statuses + window {
		if earlier := pending[i%window]; earlier != nil {
			select {
			case <-earlier.Ok():
			case err := <-earlier.Err():
				t.Fatal(err)
			}
		}
		pending[i%window] = nil
		if i < statuses {
			var err error
			pending[i%window], err = js.PublishAsync(subjects[i%len(subjects)], payload)
			testkit.Must(t, err)
		}
	}
}

// wantHistoryOf checks whether a history reports a gap, and that it has the texts.
func wantHistoryOf(t *testing.T, s *statuswire, conversation, query string, hasGap bool, texts ...string) {
	t.Helper()
	request := fmt.Sprintf("GET /v1/conversations/%s/history?%s", conversation, query)
	var body string
	testkit.Eventually(t, request+" succeeds", func() bool {
		var code int
		code, body = s.send(t, claimToken(t, s, conversation), request, "")
		return code == 200
	})
	if strings.Contains(body, `"truncated"`) != hasGap {
		t.Errorf("%s: want a gap: %t, got %s", request, hasGap, body[max(0, len(body)-200):])
	}
	for _, text := range texts {
		if !strings.Contains(body, text) {
			t.Errorf("%s lacks %q", request, text)
		}
	}
}

// wantPageToldOfGap opens a page that asks for more statuses than are left.
func wantPageToldOfGap(t *testing.T, s *statuswire, conversation string) {
	t.Helper()
	page := connectWithClaim(t, s, claimToken(t, s, conversation), nats.ProxyPath("/ws?history=10000"))
	defer page.Close()
	m, err := page.follow(t, "status."+conversation+".*").NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	if m.Header.Get(status.HeaderTruncated) == "" {
		t.Errorf("the page of %s begins with %v", conversation, m.Header)
	}
}

func TestFloodLeavesOtherConversationsTheirHistory(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]struct {
		statuses, size int
		subjects       []string
	}{
		"large statuses":     {600, 60_000, []string{"status.loud.tool"}},
		"small statuses":     {10_000, 2000, []string{"status.loud.engine", "status.loud.tool"}},
		"five conversations": {1200, 30_000, []string{"status.loud.tool", "status.b.tool", "status.c.tool", "status.d.tool", "status.e.tool"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := writeConfig(t, trimmedStore)
			s := startStatuswire(t, "--config", config)
			publishTexts(t, s, "status.loud.tool", "first")
			publishTexts(t, s, "status.quiet.engine", "kept")
			publishMany(t, s, f.statuses, f.size, f.subjects...)
			wantContains(t, "the log", s.Log(), trimmedLog)
			s.Kill()

			s = startStatuswireIn(t, s.DataDir, "--config", config)
			wantHistoryOf(t, s, "loud", "limit=1", true)
			publishMany(t, s, f.statuses/3, f.size, f.subjects...)
			publishTexts(t, s, "status.loud.tool", "newest")
			wantHistoryOf(t, s, "quiet", "last=5", false, "kept")
			wantHistoryOf(t, s, "quiet", "after=1", false, "kept")
			wantHistoryOf(t, s, "loud", "after=2&limit=1", true)
			wantHistoryOf(t, s, "loud", "last=1", false, "newest")
			wantPageToldOfGap(t, s, "loud")
		})
	}
}

func TestTrimmingShowsNoOutdatedStatusAsCurrent(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, trimmedStore))
	publishTexts(t, s, "status.loud.info", "Deploy running", "Deploy tested", "Deploy failed")
	publishTexts(t, s, "status.quiet.engine", "kept")
	publishMany(t, s, 400, 60_000, "status.loud.tool")
	wantContains(t, "the log", s.Log(), trimmedLog)
	s.wantReply(t, claimToken(t, s, "loud"), "GET /v1/conversations/loud", "", 200, "Deploy failed")
}

func TestBackupKeepsTheGapOfATrimmedConversation(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, trimmedStore))
	publishTexts(t, s, "status.quiet.engine", "kept")
	publishMany(t, s, 400, 60_000, "status.loud.tool")
	file := filepath.Join(t.TempDir(), "backup")
	s.run(t, "backup", file)
	s.run(t, "restore", "--replace", file)
	wantHistoryOf(t, s, "quiet", "last=5", false, "kept")
	wantHistoryOf(t, s, "loud", "after=1&limit=1", true)
}

func TestTrimmingContinuesAfterAnElection(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--config", writeConfig(t, trimmedStore))
	leader := c.leader(t, "STATUS")
	var followers []*statuswire
	for _, n := range c.Nodes {
		if n != leader {
			followers = append(followers, n.statuswire)
		}
	}
	publishTexts(t, followers[0], "status.quiet.engine", "kept")
	publishMany(t, followers[0], 400, 60_000, "status.loud.tool")
	testkit.Must(t, leader.Stop())
	publishTexts(t, followers[0], "status.quiet.engine", "also kept")
	publishMany(t, followers[0], 300, 60_000, "status.loud.tool")
	for _, s := range followers {
		wantHistoryOf(t, s, "quiet", "last=5", false, `"kept"`, "also kept")
		wantHistoryOf(t, s, "loud", "after=1&limit=1", true)
	}
}

// Equal conversations are not trimmed, and only those that have lost statuses are told so.
func TestFullStoreReportsGapsOnEvidence(t *testing.T) {
	t.Parallel()
	for name, directory := range map[string]string{"built-in directory": "", "access in the token": accessInToken} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startStatuswire(t, "--config", writeConfig(t, directory+"retention { max_bytes: 1MB }\n"))
			create := func(id string) {
				if directory == "" {
					s.run(t, "conversation", "create", id, "--owner", "alice")
				}
			}
			create("old")
			s.wantReply(t, builtInToken(t, s, "service"), "PUT /v1/conversations/old/runs/r", `{}`, 200)
			displaceStatuses(t, s, create)
			create("new")
			publishTexts(t, s, "status.new.engine", "today")
			wantPageToldOfGap(t, s, "old")
			publishTexts(t, s, "status.old.engine", "today")

			wantHistoryOf(t, s, "new", "last=5", false, "today")
			wantHistoryOf(t, s, "new", "limit=5", false, "today")
			wantHistoryOf(t, s, "new", "after=1", true, "today")
			wantHistoryOf(t, s, "old", "last=5", true, "today")
			wantHistoryOf(t, s, "old", "limit=5", true, "today")
			testkit.Eventually(t, "the log tells of the limit", func() bool { return strings.Contains(s.Log(), shortenedLog) })
			if strings.Contains(s.Log(), trimmedLog) {
				t.Error("a conversation was trimmed")
			}
		})
	}
}

// displaceStatuses fills a store of 1 MB with conversations that stay within their share.
func displaceStatuses(t *testing.T, s *statuswire, create func(id string)) {
	t.Helper()
	for i := range 12 {
		id := fmt.Sprint("bob-", i)
		create(id)
		publishMany(t, s, 2, 55_000, "status."+id+".tool")
	}
}

func TestUpgradeLiftsTheLimitPerSubjectAndKeepsItsGaps(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken+"retention { max_per_subject: 2 }\n"))
	publishTexts(t, s, "status.other.engine", "first")
	publishTexts(t, s, "status.c1.engine", "a", "b", "c")
	testkit.Must(t, s.Stop())

	s = startStatuswireIn(t, s.DataDir, "--config", writeConfig(t, accessInToken))
	publishMany(t, s, 10_010, 1, "status.c1.engine")
	wantHistoryOf(t, s, "c1", "limit=2", true, `"b"`, `"c"`)
	wantHistoryOf(t, s, "c1", "after=2&limit=2", false, `"b"`, `"c"`)
}
