//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// noticePage is a page on any transport.
type noticePage struct {
	transportClient
	t        *testing.T
	name     string
	options  subscribeOptions
	newToken func() string
}

// openNoticePages opens a page for each transport on each node.
func openNoticePages(t *testing.T, nodes []*statuswire, user string, options subscribeOptions) (pages []noticePage) {
	t.Helper()
	for i, s := range nodes {
		for transport := range transportClients {
			name := fmt.Sprint(user, "-", transport, "-", i)
			newToken := func() string {
				return signedToken(t, s, map[string]any{"sub": name, "conversations": []string{options.conversation}})
			}
			page := noticePage{newTransportClient(t, transport, s, newToken()), t, name, options, newToken}
			if overNATS, ok := page.transportClient.(*natsTransport); ok {
				overNATS.query = "?history=0"
			}
			page.connect()
			pages = append(pages, page)
		}
	}
	return pages
}

func (p noticePage) connect() {
	p.t.Helper()
	if code := p.subscribe(p.options); code != "" {
		p.t.Fatalf("%s: the subscription was refused: %s", p.name, code)
	}
}

// expectOnPages takes the texts of statuses, and "deleted" for a notice.
func expectOnPages(pages []noticePage, events ...string) {
	for _, p := range pages {
		p.t.Helper()
		for _, want := range events {
			e := p.next()
			if got := strings.Replace(cmp.Or(e.code, e.text), deletionText, "deleted", 1); got != want {
				p.t.Fatalf("%s: got %q, want %q", p.name, got, want)
			}
		}
	}
}

func TestOpenPagesLearnOfDeletion(t *testing.T) {
	t.Parallel()
	config := writeConfig(t, accessInToken+"phoenix { enabled: true }\n")
	t.Run("single", func(t *testing.T) {
		t.Parallel()
		testDeletionNotices(t, []*statuswire{startStatuswire(t, "--config", config)})
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, 3, "--config", config)
		edge := c.joinEdge(t, "edge")
		c.awaitReady(t)
		testDeletionNotices(t, []*statuswire{c.Nodes[0].statuswire, c.Nodes[1].statuswire, edge.statuswire})
	})
}

func testDeletionNotices(t *testing.T, nodes []*statuswire) {
	s := nodes[0]
	publishTexts(t, s, "status.other.info", "kept") // otherwise the purge looks like retention
	all := subscribeOptions{conversation: "c1"}
	open := openNoticePages(t, nodes, "open", all)
	away := openNoticePages(t, nodes, "away", all)
	conflating := openNoticePages(t, nodes, "conflating", subscribeOptions{conversation: "c1", conflateMillis: 60_000})
	publishTexts(t, s, "status.c1.info", "old", "held")
	expectOnPages(open, "old", "held")
	expectOnPages(away, "old", "held")
	expectOnPages(conflating, "old")
	for _, p := range away {
		p.disconnect()
	}

	s.run(t, "conversation", "delete", "c1")
	late := openNoticePages(t, nodes, "late", all)
	publishTexts(t, s, "status.c1.error", "new")
	expectOnPages(open, "deleted", "access_ended")
	expectOnPages(conflating, "deleted", "access_ended")
	expectOnPages(late, "new")
	for _, p := range away {
		p.useToken(p.newToken())
		p.connect()
	}
	expectOnPages(away, "deleted", "new")

	manager := httpPublisher{s, "", ""}.withKey(t, "backend", "--manage-conversations").token
	s.wantReply(t, manager, "DELETE /v1/conversations/c1", "", 200)
	publishTexts(t, s, "status.c1.error", "third")
	expectOnPages(late, "deleted", "access_ended")
}

func TestHistoryReportsDeletionToEarlierPositions(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	publishTexts(t, s, "status.c1.info", "1", "2")
	s.run(t, "conversation", "delete", "c1")
	token := claimToken(t, s, "c1")
	publishTexts(t, s, "status.c1.info", "3")
	s.wantReply(t, token, "GET /v1/conversations/c1", "", 200, `"deleted":2`)
	nc := connectWithClaim(t, s, token)
	for after, want := range []string{"", "2", "2", ""} {
		_, body := s.send(t, token, "GET /v1/conversations/c1/history?after="+strconv.Itoa(after), "")
		if strings.Contains(body, `"deleted":2`) != (want != "") {
			t.Errorf("after %d: the history is %s", after, body)
		}
		first, err := nc.RequestMsg(&nats.Msg{Subject: "edge.c1.history", Data: fmt.Appendf(nil, `{"after":%d}`, after)}, testkit.WaitLimit)
		testkit.Must(t, err)
		if got := first.Header.Get(status.HeaderDeleted); got != want {
			t.Errorf("after %d: %s is %q, want %q", after, status.HeaderDeleted, got, want)
		}
	}
}

func TestLatestFeedDropsDeletedConversation(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--config", writeConfig(t, accessInToken))
	s.wantReply(t, builtInToken(t, s, "service"), "PUT /v1/conversations/c1/runs/r1", `{"title":"secret"}`, 200)
	publishTexts(t, s, "status.c1.info", "secret")
	feed := connectWithClaim(t, s, claimToken(t, s, "c1")).follow(t, "latest.@me")
	await := func(isWanted func(event string) bool) {
		t.Helper()
		for {
			m, err := feed.NextMsg(testkit.WaitLimit)
			testkit.Must(t, err)
			if isWanted(string(m.Data)) {
				return
			}
		}
	}
	await(func(event string) bool { return strings.Contains(event, `"runs":[`) })
	s.run(t, "conversation", "delete", "c1")
	await(func(event string) bool { return strings.Contains(event, `"type":"removed"`) })
}
