package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// These tests need only Go. nats.go plays the browser, over a WebSocket.

func TestPublishedStatusesReachTheOwner(t *testing.T) {
	t.Parallel()
	s := startWithConversation(t)
	alice := openTab(t, s, "alice")
	s.run(t, "publish", "c1", "info", "from the shell")
	_, err := connectLibrary(t, s).Publish(t.Context(), "c1", status.Message{Category: "info", Text: "over HTTP"})
	testkit.Must(t, err)
	alice.wantText(t, "from the shell")
	alice.wantText(t, "over HTTP")
}

func TestOnlyMembersReceiveStatuses(t *testing.T) {
	t.Parallel()
	s := startWithConversation(t)
	bob := openTab(t, s, "bob")
	eve := openTab(t, s, "eve")
	s.run(t, "publish", "c1", "info", "for members")
	bob.wantText(t, "for members")
	eve.wantDenied(t, "not found or not yours")

	s.run(t, "conversation", "remove", "c1", "--member", "bob")
	s.run(t, "publish", "c1", "info", "after the removal")
	bob.wantDenied(t, "has ended")
}

func TestTabResumesAfterRestart(t *testing.T) {
	t.Parallel()
	s := startWithConversation(t)
	name := nats.Name(rand.Text())
	openTab(t, s, "alice", name)
	testkit.Must(t, s.Stop())

	s = startStatuswireIn(t, s.DataDir)
	s.run(t, "publish", "c1", "info", "missed")
	alice := openTab(t, s, "alice", name)
	s.run(t, "publish", "c1", "info", "live")
	alice.wantText(t, "missed")
	alice.wantText(t, "live")
}

func TestJobCompletesAfterApproval(t *testing.T) {
	t.Parallel()
	s := startWithConversation(t)
	publisher := connectLibrary(t, s)
	deploy := func(ctx context.Context, job *broadcaster.Job) (any, error) {
		fmt.Fprint(job.Part("answer"), "Checks passed.")
		answer, err := job.AskAndRelease(ctx, broadcaster.Question{ID: "q", Text: "Deploy?"})
		return answer.User, err
	}
	testkit.Must(t, publisher.Job(t.Context(), "c1", "deploy", deploy))
	alice := openTab(t, s, "alice")
	for question := range alice.requestRun(t, `{"op":"get","run":"deploy"}`).Questions {
		alice.requestRun(t, fmt.Sprintf(`{"op":"answer","run":"deploy","question":%q,"value":"yes"}`, question))
	}

	testkit.Must(t, publisher.Job(t.Context(), "c1", "deploy", deploy))
	run := alice.requestRun(t, `{"op":"get","run":"deploy"}`)
	if run.State != status.RunCompleted || run.Parts["answer"] != "Checks passed." || string(run.Result) != `"alice"` {
		t.Errorf("the owner sees %+v", run)
	}
}

// startWithConversation starts a server on which alice owns c1, and bob is a member.
func startWithConversation(t *testing.T) *statuswire {
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob")
	return s
}

func connectLibrary(t *testing.T, s *statuswire) *broadcaster.Publisher {
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	testkit.Must(t, err)
	publisher, err := broadcaster.Connect(s.HTTP, token)
	testkit.Must(t, err)
	return publisher
}

// browserTab is a user's connection that is subscribed to c1.
type browserTab struct {
	nc       *nats.Conn
	statuses *nats.Subscription
}

func openTab(t *testing.T, s *statuswire, user string, opts ...nats.Option) browserTab {
	t.Helper()
	token := nats.Token(s.run(t, "token", "--user", user))
	nc, err := nats.Connect(s.WS, append(opts, token, nats.PermissionErrOnSubscribe(true), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit))...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	statuses, err := nc.SubscribeSync("status.c1.*")
	testkit.Must(t, err)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	return browserTab{nc, statuses}
}

func (b browserTab) wantText(t *testing.T, text string) {
	t.Helper()
	m, err := b.statuses.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	var got status.Message
	testkit.Must(t, json.Unmarshal(m.Data, &got))
	if got.Text != text {
		t.Errorf("got %s, want the text %q", m.Data, text)
	}
}

func (b browserTab) wantDenied(t *testing.T, reason string) {
	t.Helper()
	m, err := b.statuses.NextMsg(testkit.WaitLimit)
	if !errors.Is(err, nats.ErrPermissionViolation) || !strings.Contains(err.Error(), reason) {
		t.Errorf("got %v and the error %v, want %q", m, err, reason)
	}
}

func (b browserTab) requestRun(t *testing.T, body string) (run status.Run) {
	t.Helper()
	reply, err := b.nc.Request("edge.c1.run", []byte(body), testkit.WaitLimit)
	testkit.Must(t, err)
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		t.Fatalf("%s: %v", body, refusal)
	}
	testkit.Must(t, json.Unmarshal(reply.Data, &run))
	return run
}
