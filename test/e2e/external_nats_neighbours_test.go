//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func libraryOn(t *testing.T, nc *nats.Conn, prefix string) *broadcaster.Publisher {
	t.Helper()
	p, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{SubjectPrefix: prefix})
	testkit.Must(t, err)
	return p
}

// wantLibraryWorks begins each kind of call with a new Publisher, which has seen no reply yet.
func wantLibraryWorks(t *testing.T, s *statuswire, nc *nats.Conn, prefix string) {
	t.Helper()
	hello := status.Message{Category: "info", Text: "hello"}
	if _, err := libraryOn(t, nc, prefix).Publish(t.Context(), "missing", hello); !errors.Is(err, status.ErrUnknownConversation) {
		t.Errorf("a status for a missing conversation: %v", err)
	}
	results, _ := libraryOn(t, nc, prefix).PublishBatch(t.Context(), []broadcaster.Outgoing{{Conversation: "missing", Message: hello}, {Conversation: "c1", Message: hello}})
	if !errors.Is(results[0].Err, status.ErrUnknownConversation) || results[1].Err != nil {
		t.Errorf("a batch: %+v", results)
	}
	testkit.Must(t, libraryOn(t, nc, prefix).Job(t.Context(), "c1", "job", func(ctx context.Context, job *broadcaster.Job) (any, error) {
		_, _ = io.WriteString(job.Part("answer"), "A")
		err := job.Step(ctx, "step", func(context.Context, *broadcaster.Job) (any, error) { return 1, nil })
		_, _ = io.WriteString(job.Part("answer"), "B")
		return "done", err
	}))
	if run := s.storedRun(t, "job"); run.State != status.RunCompleted || run.Parts["answer"] != "AB" || run.Attempt > 1 {
		t.Errorf("the job is %+v", run)
	}
	if got := s.storedTexts(t, "info"); !slices.Equal(got, []string{"hello"}) {
		t.Errorf("stored: %q", got)
	}
}

func TestPrefixLeavesTheirSubjectsAlone(t *testing.T) {
	t.Parallel()
	theirs := startTheirStream(t, jetstream.StreamConfig{Name: "STATUS", Subjects: []string{"status.events.>"}})
	_, err := theirs.nc.Subscribe("status.orders.get", func(m *nats.Msg) { _ = m.Respond([]byte("shipped")) })
	testkit.Must(t, err)
	s := theirs.link(t, `subject_prefix: "acme.statuswire."`)
	wantLibraryWorks(t, s, theirs.nc, "acme.statuswire")
	for i := range uint64(20) {
		if m, err := theirs.nc.Request("status.orders.get", nil, testkit.WaitLimit); err != nil || string(m.Data) != "shipped" {
			t.Fatalf("their service: %v, %v", m, err)
		}
		if ack, err := theirs.js.Publish(t.Context(), "status.events.a", nil); err != nil || ack.Sequence != i+1 {
			t.Fatalf("their stream: %v, %v", ack, err)
		}
	}
	if strings.Contains(s.Log(), "also receives") {
		t.Error("the log warns of their stream")
	}
}

func TestLibraryIgnoresRepliesOfOthers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ stream, prefix, settings string }{
		"another name":    {"EVENTS", "status", ""},
		"our name":        {"STATUS", "status", ""},
		"prefix":          {"STATUS", "sw", "subject_prefix: sw"},
		"read":            {"STATUS", "status", "stream: STATUS"},
		"read and prefix": {"EVENTS", "sw", "stream: EVENTS, subject_prefix: sw"},
	} {
		t.Run(name, func(t *testing.T) {
			theirs := startTheirStream(t, jetstream.StreamConfig{Name: tt.stream, Subjects: []string{tt.prefix + ".>"}})
			_, err := theirs.nc.Subscribe(tt.prefix+".>", func(m *nats.Msg) {
				for _, reply := range []string{"", "ok", "{}", `{"error":{"code":404}}`} {
					_ = m.Respond([]byte(reply))
				}
			})
			testkit.Must(t, err)
			s := theirs.link(t, tt.settings)
			if !strings.Contains(tt.settings, "stream") {
				s.awaitLog(t, "stream="+tt.stream)
			}
			wantLibraryWorks(t, s, theirs.nc, tt.prefix)

			s.Kill()
			testkit.Eventually(t, "the error names the cause", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				defer cancel()
				_, err := libraryOn(t, theirs.nc, tt.prefix).Publish(ctx, "c1", status.Message{Category: "info", Text: "x"})
				if err == nil {
					t.Fatal("a status counts as stored while Statuswire is down")
				}
				return strings.Contains(err.Error(), "another subscriber has replied")
			})
		})
	}
}

func TestExternalNATSReadsReplacedCredentials(t *testing.T) {
	t.Parallel()
	newNKey := func() (conf, seed string) {
		user, err := nkeys.CreateUser()
		testkit.Must(t, err)
		private, _ := user.Seed()
		public, _ := user.PublicKey()
		return fmt.Sprintf("authorization { users: [{ nkey: %s }] }", public), string(private)
	}
	newCreds := func() (conf, creds string) {
		conf, creds = operatorMode(t)
		return conf, strings.ReplaceAll(creds, "\n", " \t\n\n  ")
	}
	conf, secret := newNKey()
	theirs := startTheirServer(t, conf)
	file := writeConfig(t, secret)
	s := startStatuswire(t, externalNATSFlags(t, urlsOf(theirs), fmt.Sprintf("credentials_file: %q", file))...)
	logins := func() int { return strings.Count(s.Log(), `"connected to the external NATS`) }
	testkit.Eventually(t, "the first login", func() bool { return logins() == 1 })
	for _, replace := range []func() (string, string){newNKey, newCreds, newNKey} {
		before := logins()
		theirs.kill()
		conf, secret = replace()
		testkit.Must(t, os.WriteFile(file, []byte(secret), 0o600))
		theirs.configure(t, conf)
		theirs.start(t)
		testkit.Eventually(t, "a login with the new file", func() bool { return logins() > before })
	}
}

func TestLateReplyAfterReconnectBlamesNoPermission(t *testing.T) {
	t.Parallel()
	s, service, theirs := linkWithReplyPermission(t)
	request := func(body string) {
		_, err := service.Request("status.c1._run", []byte(body), testkit.WaitLimit)
		testkit.Must(t, err)
	}
	request(`{"op":"start","run":"r"}`)
	testkit.Must(t, service.PublishRequest("status.c1._run", "_INBOX.poll", []byte(`{"op":"get","run":"r","wait":"60s"}`)))
	request(`{"op":"heartbeat","run":"r"}`)
	theirs.kill()
	theirs.start(t)
	awaitLink(t, service)
	request(`{"op":"end","run":"r","state":"completed"}`)
	s.awaitLog(t, "from before the reconnect")
	if strings.Contains(s.Log()+s.run(t, "node", "list", "--json"), "allow this user") {
		t.Error("the permissions are blamed")
	}
}

func linkWithReplyPermission(t *testing.T) (*statuswire, *nats.Conn, *theirServer) {
	t.Helper()
	theirs := startTheirServer(t, theirUsers(`subscribe: "status.*.*", allow_responses: true`))
	s := startStatuswire(t, externalNATSFlags(t, "nats://statuswire:statuswire@"+theirs.Address, "")...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	service := connectToTheirs(t, urlsOf(theirs), nats.UserInfo("app", "app"))
	awaitLink(t, service)
	return s, service, theirs
}
