//go:build e2e

package e2e

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// readAsEventSource returns what arrives until the response ends, or for a few seconds if it stays open.
func readAsEventSource(t *testing.T, url, token string) (code int, body string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	testkit.Must(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Accept", "text/event-stream")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	data, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(data)
}

// To the isolated node, its peers look as they would behind a firewall that rejects connections, or
// if they had stopped.
func TestIsolatedNodeServesNoDeletedDataAndNoClientGivesUp(t *testing.T) {
	t.Parallel()
	c := startPartitionableCluster(t, 0)
	c.create(t, "c1")
	isolated := c.leader(t, "STATUS") // it also owns the runs
	other := c.others(isolated)[0]
	isolated.run(t, "conversation", "create", "gone", "--owner", "alice", "--title", "secret title")
	token := isolated.run(t, "token", "--user", "alice")
	service := builtInToken(t, isolated.statuswire, "service")
	isolated.wantReply(t, service, "PUT /v1/conversations/gone/runs/r1", `{"title":"secret run"}`, 200)
	publishTexts(t, isolated.statuswire, "status.gone.engine", "secret status")
	publishTexts(t, isolated.statuswire, "status.c1.engine", "kept 0")
	open := connectWithClaim(t, isolated.statuswire, token) // fills the node's caches
	open.follow(t, "status.gone.*")
	open.follow(t, status.LatestSubject("alice"))

	for _, n := range c.others(isolated) {
		c.cut(slices.Index(c.Nodes, isolated), slices.Index(c.Nodes, n))
	}
	other.runWithRetry(t, status.ErrConversationNotFound, "conversation", "delete", "gone")

	var reads sync.WaitGroup
	for path, key := range map[string]string{
		"/v1/conversations/gone":         token,
		"/v1/conversations/gone/history": token,
		"/v1/conversations/gone/runs":    token,
		"/v1/conversations/gone/runs/r1": service,
	} {
		reads.Go(func() {
			if code, body := isolated.get(t, path, key); code != http.StatusServiceUnavailable {
				t.Errorf("%s: got %d %s", path, code, body)
			}
		})
	}
	for _, path := range []string{"/v1/conversations/gone/events?snapshot=true", "/v1/conversations/gone/events?last_event_id=0", "/v1/latest"} {
		reads.Go(func() {
			if code, body := readAsEventSource(t, isolated.HTTP+path, token); code != http.StatusOK || strings.Contains(body, "secret") {
				t.Errorf("%s: got %d %s", path, code, body)
			}
		})
	}
	for _, command := range []string{"conversation list", "conversation show gone", "run show gone r1"} {
		reads.Go(func() {
			if r := isolated.command(t, "", strings.Fields(command)...); r.code != 1 || strings.Contains(r.out, "secret") {
				t.Errorf("%s: got %d %s %s", command, r.code, r.out, r.err)
			}
		})
	}
	// This page has the SDK's default options, and no name.
	page, err := nats.Connect(isolated.WS+"/?history=10", nats.Token(token), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	defer page.Close()
	deleted, err := page.SubscribeSync("status.gone.*")
	testkit.Must(t, err)
	kept, err := page.SubscribeSync("status.c1.engine")
	testkit.Must(t, err)
	reads.Wait()
	testkit.Eventually(t, "the page is sent away", func() bool { return page.Stats().Reconnects > 0 })
	if m, err := deleted.NextMsg(time.Millisecond); err == nil {
		t.Errorf("the page got %s", m.Data)
	}

	c.heal(slices.Index(c.Nodes, isolated))
	m, err := kept.NextMsg(2 * testkit.WaitLimit)
	testkit.Must(t, err)
	wantContains(t, "the page's first status", string(m.Data), "kept 0")
}
