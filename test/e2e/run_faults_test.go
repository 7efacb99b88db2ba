//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// deltaLines returns n deltas as NDJSON, and their text.
func deltaLines(run string, n int) (lines, text string) {
	var body, all strings.Builder
	for i := range n {
		token := []string{fmt.Sprint(i), " ", "é😀", "\n", `<"a">`}[i%5]
		body.WriteString(deltaOf(run, token) + "\n")
		all.WriteString(token)
	}
	return body.String(), all.String()
}

func jsonArrayOf(lines string) string {
	return "[" + strings.ReplaceAll(strings.TrimSpace(lines), "\n", ",") + "]"
}

func TestRunTextSurvivesKill(t *testing.T) {
	t.Parallel()
	config := writeConfig(t, "retention { max_per_subject: 10000 }")
	s := startStatuswire(t, "--config", config)
	p := newHTTPPublisher(t, s, "c1")
	p.mustRun(t, "PUT", "long", "")
	p.mustRun(t, "PUT", "forms", "")

	lines, text := deltaLines("forms", 10)
	forms := func(duplicate bool) {
		n := map[bool]int{true: 10}[duplicate]
		if r := p.post(t, deltaOf("forms", "\t"), "Idempotency-Key: one"); r.Code != 200 || r.Duplicate != duplicate {
			t.Fatalf("one status: %s", r)
		}
		want := fmt.Sprintf("200 stored 10 duplicates %d %t", n, duplicate)
		p.post(t, jsonArrayOf(lines), "Idempotency-Key: array").want(t, want)
		p.post(t, lines, ndjsonType, "Idempotency-Key: stream").want(t, want)
		p.wantRunText(t, "forms", "\t"+text+text)
	}
	forms(false)
	forms(true)

	// Retention keeps 10,000 statuses of a category, so it drops all of those above.
	longLines, longText := deltaLines("long", 25_000)
	p.post(t, longLines, ndjsonType, "Idempotency-Key: long").want(t, "200 stored 25000 duplicates 0 false")
	s.Kill()
	p.s = startStatuswireIn(t, s.DataDir, "--config", config)
	p.wantRunText(t, "long", longText)
	if _, reply := p.runCall(t.Context(), "GET", "long", ""); len(reply) > 2*len(longText)+4000 {
		t.Errorf("the reply has %d bytes, for %d of text", len(reply), len(longText))
	}
	forms(true)
	p.post(t, longLines, ndjsonType, "Idempotency-Key: long").want(t, "200 stored 25000 duplicates 25000 true")
	p.wantRunText(t, "long", longText)

	p.mustRun(t, "POST", "forms/end", `{"state":"completed"}`)
	forms(true)
	p.post(t, lines, ndjsonType, "Idempotency-Key: late").want(t, "409 run_ended line 1 stored 0")

	t.Run("limited keys over NATS", func(t *testing.T) {
		p.s.run(t, "key", "create", "agent", "--role", "service", "--conversation", "c1", "--category", "workflow", "--category", "tool")
		nc, _ := connectNamed(t, p.s, "agent")
		publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
		if err != nil {
			t.Fatal(err)
		}
		run, err := publisher.StartRun(t.Context(), "c1", "limited", broadcaster.RunOptions{Category: "tool"})
		if err == nil {
			_, err = io.WriteString(run.Part("a"), "text")
			err = run.End(t.Context(), nil, err)
		}
		if err != nil {
			t.Fatal(err)
		}
		p.wantRunText(t, "limited", "text")

		p.s.run(t, "key", "create", "tools", "--role", "service", "--category", "tool")
		for key, subject := range map[string]string{"agent": "status.c2._run", "tools": "status.c1._run"} {
			if nc, _ := connectNamed(t, p.s, key); isAllowed(t, nc, "pub "+subject) {
				t.Errorf("%s may publish to %s", key, subject)
			}
		}
	})
}

// runEvents returns the stored events of each run, as "kind state".
func runEvents(t *testing.T, n *clusterNode) map[string][]string {
	t.Helper()
	return runEventsSeenBy(t, httpPublisher{n.statuswire, n.run(t, "token", "--user", "alice"), "c1"})
}

func runEventsSeenBy(t *testing.T, user httpPublisher) map[string][]string {
	t.Helper()
	events := map[string][]string{}
	var body string
	testkit.Eventually(t, "the history is readable", func() bool {
		var code int
		code, body = user.s.get(t, "/v1/conversations/"+user.conversation+"/history?categories=workflow", user.token)
		return code == http.StatusOK
	})
	for line := range strings.Lines(body) {
		var l struct {
			Status struct {
				Run      string
				Metadata struct {
					Kind  string `json:"run_event"`
					State string
				}
			}
		}
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		events[l.Status.Run] = append(events[l.Status.Run], l.Status.Metadata.Kind+" "+l.Status.Metadata.State)
	}
	return events
}

// raceRequests sends conflicting requests concurrently, one through each node. The returned
// function waits for them, reads the winning value, and checks that only its request succeeded.
func raceRequests(t *testing.T, nodes []httpPublisher, path, body string, values ...string) (check func(read func() string)) {
	codes := make([]int, len(values))
	var requests sync.WaitGroup
	for i, value := range values {
		requests.Go(func() {
			codes[i], _, _ = nodes[i].runRetried(t.Context(), "POST", path, fmt.Sprintf(body, value))
		})
	}
	return func(read func() string) {
		t.Helper()
		requests.Wait()
		winner := read()
		for i, value := range values {
			if won := value == winner; codes[i] != map[bool]int{true: 200, false: 409}[won] {
				t.Errorf("%s with %s got %d, and %q won", path, value, codes[i], winner)
			}
		}
	}
}

func TestRunsSurviveLeaderLoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	edge := c.joinEdge(t, "edge")
	p := newHTTPPublisher(t, c.Nodes[0].statuswire, "c1")
	if err := edge.waitReady(); err != nil {
		t.Fatal(err)
	}
	token := edge.run(t, "token", "--user", "alice")
	leader := c.leader(t, "STATUS")
	var services, users []httpPublisher // on the other nodes, the edge last
	for _, n := range c.others(leader) {
		n.awaitConversation(t, "c1")
		services, users = append(services, httpPublisher{n.statuswire, p.token, "c1"}), append(users, httpPublisher{n.statuswire, token, "c1"})
	}
	p = services[2]
	for _, run := range []string{"text", "end", "question"} {
		p.mustRun(t, "PUT", run, `{"timeout":"1h"}`)
	}
	p.mustRun(t, "PUT", "question/questions/q", `{"text":"Which?"}`)

	// The owner rejects the second status after the edge has sent the third.
	forged := `{"category":"workflow","text":"x","run":"text","metadata":{"state":"completed"}}`
	testkit.Eventually(t, "the edge reaches the owner", func() bool {
		r := p.post(t, deltaOf("text", "first")+"\n"+forged+"\n"+deltaOf("text", "never")+"\n", ndjsonType, "Idempotency-Key: k")
		return r.Code != 503 && r.want(t, "400 run_reserved line 2 stored 1").Code == 400
	})

	// An election takes longer than this timeout.
	const timeout = `{"timeout":"4s"}`
	working, stopWork := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stopWork()
	workers.Go(func() {
		for ; working.Err() == nil; time.Sleep(250 * time.Millisecond) {
			workers.Go(func() { p.runCall(working, "POST", "alive/heartbeat", "") })
		}
	})
	js, written := edge.service(t), "first"
	workers.Go(func() {
		for i := 0; working.Err() == nil; i++ {
			text := fmt.Sprint(" ", i)
			for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(20 * time.Millisecond) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				_, err := js.Publish(ctx, "status.c1.tool", []byte(deltaOf("text", text)), jetstream.WithMsgID(fmt.Sprint(i)))
				cancel()
				if err == nil {
					break
				} else if time.Now().After(deadline) {
					t.Errorf("delta %d: %v", i, err)
					return
				}
			}
			written += text
			time.Sleep(5 * time.Millisecond)
		}
	})
	testkit.Eventually(t, "text arrives", func() bool { return len(p.mustRun(t, "GET", "text", "").Parts["a"]) > 100 })
	p.mustRun(t, "PUT", "alive", timeout)
	p.mustRun(t, "PUT", "silent", timeout)

	checkEnd := raceRequests(t, services, "end/end", `{"state":%q}`, "completed", "failed", "cancelled")
	leader.Kill()
	checkAnswer := raceRequests(t, users, "question/questions/q/answer", `{"value":%q}`, "a", "b", "c")
	testkit.Eventually(t, "the silent run times out", func() bool { return p.mustRun(t, "GET", "silent?wait=5s", "").State == status.RunTimedOut })
	if got := p.mustRun(t, "GET", "alive?wait=1s", ""); got.State != status.RunRunning {
		t.Errorf("the run with heartbeats is %s", got.State)
	}
	p.mustRun(t, "POST", "alive/end", `{"state":"completed"}`)
	stopWork()
	workers.Wait()

	var ended status.Run
	checkEnd(func() string {
		ended = p.mustRun(t, "GET", "end", "")
		return string(ended.State)
	})
	checkAnswer(func() string {
		answered := users[0].mustRun(t, "GET", "question", "").Questions["q"].Answer
		if answered == nil {
			t.Fatal("no answer won")
		}
		return strings.Trim(string(answered.Value), `"`)
	})
	for _, p := range services {
		p.wantRunText(t, "text", written)
	}
	events := runEvents(t, edge)
	for run, want := range map[string][]string{
		"end":      {"started running", "ended " + string(ended.State)},
		"question": {"started running", "asked waiting", "answered running"},
		"alive":    {"started running", "ended completed"},
		"silent":   {"started running", "ended timed_out"},
	} {
		if !slices.Equal(events[run], want) {
			t.Errorf("run %s has the events %q, want %q", run, events[run], want)
		}
	}

	edge.run(t, "conversation", "delete", "c1")
	edge.run(t, "conversation", "create", "c1", "--owner", "bob")
	if code, reply, _ := p.runRetried(t.Context(), "GET", "text", ""); code != http.StatusNotFound {
		t.Errorf("a run of the deleted conversation: %d %.100s", code, reply)
	}
}
