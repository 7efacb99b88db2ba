//go:build compat

package compat

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Since 0.8, the checkpoints of a connection with ?history= are kept for a day.
func TestReleasedDayLongCheckpointsStillResume(t *testing.T) {
	t.Parallel()
	forEachChangeSince(t, "0.8", checkDayLongCheckpoint)
}

func checkDayLongCheckpoint(t *testing.T, before, after string) {
	n := newNode(t).start(t, before)
	n.cli(t, "conversation", "create", "c1", "--owner", "alice")
	token := n.token(t, "alice")
	openPage := func() *nats.Conn {
		page, err := nats.Connect("ws://"+n.httpAddr+"/?history=1", nats.Token(token), nats.Name(tabName), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))
		testkit.Must(t, err)
		t.Cleanup(page.Close)
		return page
	}
	subscribe := func(page *nats.Conn, category string) *nats.Subscription {
		sub, err := page.SubscribeSync("status.c1." + category)
		testkit.Must(t, err)
		return sub
	}

	service := n.connect(t, "service")
	publishText(t, service, "status.c1.engine", "before the history")
	seen := publishText(t, service, "status.c1.engine", "seen")
	page := openPage()
	awaitText(t, subscribe(page, "engine"), "seen")
	testkit.Eventually(t, "a checkpoint after the history", func() bool {
		engine := n.storedCheckpoints(t)["engine"]
		return engine.After >= seen && !engine.AtHistoryStart
	})
	page.Close()
	testkit.Eventually(t, "the session to end", func() bool { return n.cli(t, "session", "list", "--json") == "" })
	missed := []string{"missed", "missed too"} // more than the history has
	for _, text := range missed {
		publishText(t, service, "status.c1.engine", text)
	}
	n.stop(t)

	// Another subject makes the server store the tab's checkpoints again, with the expiry that it has read.
	n.start(t, after)
	page = openPage()
	subscribe(page, "tool")
	var stored map[string]storedCheckpoint
	testkit.Eventually(t, "the checkpoint of the other subject", func() bool {
		stored = n.storedCheckpoints(t)
		_, ok := stored["tool"]
		return ok
	})
	if engine := stored["engine"]; time.Until(time.UnixMilli(engine.ExpiresAt)) < 23*time.Hour {
		t.Errorf("the checkpoint is not kept for a day: %+v", engine)
	}

	sub := subscribe(page, "engine")
	next := func() *nats.Msg {
		m, err := sub.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		return m
	}
	first := next()
	// Such a late SUB may be a new view. The only duplicate is then the marked history.
	if first.Header.Get("Status-History") == "start" && textOf(first.Data) == "seen" {
		first = next()
	}
	if got := []string{textOf(first.Data), textOf(next().Data)}; !slices.Equal(got, missed) {
		t.Fatalf("the subscription resumes with %q, want %q", got, missed)
	}
}

// storedCheckpoint has some of the fields of a checkpoint in the stream MARKS.
type storedCheckpoint struct {
	After          uint64 `json:"a"`
	ExpiresAt      int64  `json:"t"`
	AtHistoryStart bool   `json:"h"`
}

// storedCheckpoints returns the checkpoints of c1 in the newest record, by category.
func (n *node) storedCheckpoints(t *testing.T) (newest map[string]storedCheckpoint) {
	t.Helper()
	operator := n.operator(t)
	defer operator.Conn().Close()
	for _, m := range storedMessages(t, operator, "MARKS") {
		for line := range bytes.Lines(m.Data) {
			var record struct {
				Checkpoints map[string]map[string]storedCheckpoint `json:"m"`
			}
			testkit.Must(t, json.Unmarshal(line, &record))
			newest = record.Checkpoints["c1"]
		}
	}
	return newest
}
