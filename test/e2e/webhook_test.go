//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func awaitBacklog(t *testing.T, s *statuswire, want float64) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("the backlog has ", want, " events"), func() bool {
		got, ok := parseMetrics(t, metricsText(t, s))[`statuswire_webhook_backlog{receiver="app"}`]
		return ok && got == want
	})
}

// TestApprovalSurvivesFailoverAndDeadReceiver runs node/webhook-app.mjs.
func TestApprovalSurvivesFailoverAndDeadReceiver(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	needNodeModules(t, "node")
	address := freeAddress(t)
	c := startCluster(t, 3, "--config", webhookConfig(t, "http://"+address))
	leader := c.leader(t, "STATUS")
	survivor := c.others(leader)[0].statuswire
	p := newHTTPPublisher(t, survivor, "c1")
	alice := p.asUser(t, "alice")
	application := func(args ...string) *exec.Cmd {
		cmd := exec.Command("node", append([]string{"../node/webhook-app.mjs"}, args...)...)
		cmd.Env = append(os.Environ(), "STATUSWIRE_HTTP="+survivor.HTTP, "STATUSWIRE_TOKEN="+p.token, "WEBHOOK_SECRET="+webhookSecret)
		return cmd
	}

	if output, err := application("work", "c1", "r").CombinedOutput(); err != nil {
		t.Fatalf("the first worker: %v\n%s", err, output)
	}
	alice.mustRun(t, "POST", "r/questions/refund/answer", `{"value":"yes"}`)
	leader.Kill()
	p.mustRun(t, "GET", "r", "") // a new node owns the runs
	awaitBacklog(t, survivor, 3)

	host, port, err := net.SplitHostPort(address)
	testkit.Must(t, err)
	receiver, received, stderr := application("receive", host, port), new(logtest.Log), new(logtest.Log)
	receiver.Stdout, receiver.Stderr = received, stderr
	stdin, err := receiver.StdinPipe()
	testkit.Must(t, err)
	testkit.Must(t, receiver.Start())
	t.Cleanup(func() {
		stdin.Close()
		if err := receiver.Wait(); err != nil || t.Failed() {
			t.Errorf("the receiver: %v\n%s%s", err, received, stderr)
		}
	})

	want := []string{"run.answered", "run.asked", "run.ended", "run.restarted", "run.started"}
	var types []string // one for each webhook-id
	testkit.Eventually(t, "all events have arrived", func() bool {
		types = nil
		for _, line := range slices.Compact(slices.Sorted(strings.Lines(received.String()))) {
			types = append(types, strings.Fields(line)[0])
		}
		return len(types) >= len(want)
	})
	if !slices.Equal(types, want) {
		t.Errorf("got the events %v, want %v", types, want)
	}
	if run := p.mustRun(t, "GET", "r", ""); run.State != status.RunCompleted || run.Attempt != 2 || run.Parts["a"] != "Refund 20 € to Zoë? alice said yes." {
		t.Errorf("got %+v", run)
	}
	awaitBacklog(t, survivor, 0)

	t.Run("a key acts for a user through any node", func(t *testing.T) {
		survivor.run(t, "key", "create", "mail", "--role", "service", "--conversation", "c", "--act-for-users")
		key, err := nats.NkeyOptionFromSeed(keys.NamedFile(survivor.DataDir, "mail"))
		testkit.Must(t, err)
		for _, n := range c.others(leader) { // one of them does not own the runs
			p.mustRun(t, "PUT", n.Name, "")
			nc, err := nats.Connect(n.NATS, key, nats.CustomInboxPrefix("_INBOX_key.mail"), nats.Timeout(testkit.WaitLimit))
			testkit.Must(t, err)
			defer nc.Close()
			publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
			testkit.Must(t, err)
			checkRunConditions(t, httpPublisher{n.statuswire, p.token, "c1"}, alice.token, publisher, n.Name)
			if run, err := publisher.CancelRun(t.Context(), "c1", n.Name, "alice"); err != nil || run.CancelledBy != "alice" {
				t.Errorf("through %s: %+v, %v", n.Name, run, err)
			}
		}
	})
}

// checkRunConditions checks if_exists and asked_at with an open run. mail may act for users.
func checkRunConditions(t *testing.T, service httpPublisher, aliceToken string, mail *broadcaster.Publisher, run string) {
	t.Helper()
	service.wantRunCode(t, http.StatusNotFound, "PUT", "missing", `{"if_exists":true}`)
	service.mustRun(t, "PUT", run, `{"if_exists":true}`)
	askedAt := service.mustRun(t, "PUT", run+"/questions/q", `{"text":"Go?"}`).Questions["q"].AskedAt
	alice := httpPublisher{service.s, aliceToken, "c1"}
	for value, code := range map[string]int{`"yesterday"`: 400, `""`: 400, `1768824000`: 400, `"2020-01-01T00:00:00Z"`: 409} {
		alice.wantRunCode(t, code, "POST", run+"/questions/q/answer", `{"value":"no","asked_at":`+value+`}`)
	}
	answer := broadcaster.UserAnswer{User: "alice", Question: "q", Value: "yes", AskedAt: askedAt.Add(-time.Second)}
	if _, err := mail.AnswerRun(t.Context(), "c1", run, answer); !errors.Is(err, status.ErrQuestionClosed) {
		t.Errorf("an answer to an earlier question got %v", err)
	}
	answer.AskedAt = askedAt
	_, err := mail.AnswerRun(t.Context(), "c1", run, answer)
	testkit.Must(t, err)
}

func TestWebhooksSurviveKillAndRestore(t *testing.T) {
	t.Parallel() // mostly idle
	var accepting atomic.Bool
	var hung, accepted sync.Map // by body, the webhook-id
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if accepting.Load() {
			accepted.Store(string(body), r.Header.Get("Webhook-Id"))
			return
		}
		hung.Store(string(body), r.Header.Get("Webhook-Id"))
		<-r.Context().Done()
	}))
	t.Cleanup(receiver.Close)
	count := func(m *sync.Map) (n int) {
		for range m.Range {
			n++
		}
		return n
	}
	config, backup := webhookConfig(t, receiver.URL+"/private-path"), filepath.Join(t.TempDir(), "backup")
	s := startStatuswire(t, "--config", config)
	p := newHTTPPublisher(t, s, "c1")
	s.run(t, "backup", backup)
	const runs = 20 // more than are sent at once
	for i := range runs {
		p.mustRun(t, "PUT", fmt.Sprint("r", i), "")
	}
	testkit.Eventually(t, "requests hang", func() bool { return count(&hung) > 0 })
	s.run(t, "restore", backup, "--replace")
	s.Kill()

	accepting.Store(true)
	again := startStatuswireIn(t, s.DataDir, "--config", config)
	testkit.Eventually(t, "all events have arrived", func() bool { return count(&accepted) == runs })
	schema := loadContract(t, again).doc.Components.Schemas["WebhookEvent"].Value
	for body, id := range hung.Range {
		var event any
		testkit.Must(t, json.Unmarshal([]byte(body.(string)), &event))
		testkit.Must(t, schema.VisitJSON(event))
		if got, _ := accepted.Load(body); got != id {
			t.Errorf("the id of %s changed from %v to %v", body, id, got)
		}
	}
	for lines := bufio.NewScanner(strings.NewReader(s.Log() + again.Log() + metricsText(t, again))); lines.Scan(); {
		if strings.Contains(lines.Text(), "private-path") || strings.Contains(lines.Text(), "c3RhdHVz") {
			t.Errorf("a secret is shown: %s", lines.Text())
		}
	}
}
