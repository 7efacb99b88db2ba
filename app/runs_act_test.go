package app_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// bearerKey creates a service key with further JSON fields, and returns a caller for the public
// listener.
func (s runsServer) bearerKey(t *testing.T, name, fields string) adminCaller {
	t.Helper()
	var created struct{ Token string }
	reply := s.operator.want(t, "POST /keys", fmt.Sprintf(`{"name":%q,"role":"service",%s}`, name, fields), 201, "")
	testkit.Must(t, json.Unmarshal([]byte(reply), &created))
	return s.public(created.Token)
}

// natsKey is like bearerKey, and returns a NATS connection.
func (s runsServer) natsKey(t *testing.T, name, fields string) *nats.Conn {
	t.Helper()
	pair, err := nkeys.CreateUser()
	testkit.Must(t, err)
	public, err := pair.PublicKey()
	testkit.Must(t, err)
	s.operator.want(t, "POST /keys", fmt.Sprintf(`{"name":%q,"role":"service","public":%q,%s}`, name, public, fields), 201, "")
	return s.connect(t, nats.Nkey(public, pair.Sign), nats.CustomInboxPrefix("_INBOX_key."+name))
}

func (s runsServer) connect(t *testing.T, opts ...nats.Option) *nats.Conn {
	t.Helper()
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	nc, err := nats.Connect(s.app.Endpoints().NATS, append(opts, quiet, nats.Timeout(testkit.WaitLimit))...)
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	return nc
}

// ask starts a run in conversation c with the question q.
func (s runsServer) ask(t *testing.T, run, start string) {
	t.Helper()
	s.service.want(t, "PUT /c/runs/"+run, start, 200, "")
	s.service.want(t, "PUT /c/runs/"+run+"/questions/q", `{"text":"Go?","options":["yes","no"]}`, 200, "")
}

func (s runsServer) awaitAudit(t *testing.T, query, reason string) {
	t.Helper()
	testkit.Eventually(t, "the audit has "+reason+" for "+query, func() bool {
		_, admin := s.operator.do(t, "GET /audit?"+query, "")
		_, security := s.operator.do(t, "GET /audit?stream=security&"+query, "")
		return strings.Contains(admin+security, reason)
	})
}

func TestKeyActsForUsersOverHTTP(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	mail := s.bearerKey(t, "mail", `"act_for_users":true,"conversations":["c"]`)
	s.operator.want(t, "GET /keys", "", 200, `"conversations":["c"],"act_for_users":true`)
	s.operator.want(t, "POST /keys", `{"name":"a","role":"manager","act_for_users":true}`, 400, "only service keys")
	s.operator.want(t, "POST /keys", `{"name":"a","role":"service","categories":["tool"],"act_for_users":true}`, 400, "add the category workflow")
	s.operator.want(t, "POST /conversations/c/members", `{"members":["42","mallory"]}`, 200, "")
	s.operator.want(t, "PUT /users/mallory/block", "", 200, "")
	s.ask(t, "r", `{"controllers":["alice","42","mallory"]}`)

	const answer = "POST /c/runs/r/questions/q/answer"
	for request, value := range map[string]string{answer: `,"value":"yes"`, "POST /c/runs/r/cancel": ""} {
		as := func(user string) string { return `{"user":"` + user + `"` + value + "}" }
		s.service.want(t, request, as("alice"), 403, "--act-for-users")
		s.bob.want(t, request, as("alice"), 400, "only a key may name a user")
		mail.want(t, request, as(""), 400, "user must name")
		mail.want(t, request, as("eve"), 404, "20102")
		mail.want(t, request, as("bob"), 404, "20102") // not a controller
		mail.want(t, request, as("mallory"), 403, "is blocked")
		mail.want(t, strings.Replace(request, "/c/", "/other/", 1), as("alice"), 403, "may not use the runs")
	}
	for range 2 {
		mail.want(t, answer, `{"user":42,"value":"yes"}`, 200, `"user":"42"`)
	}
	s.awaitAudit(t, "actor=mail&user=42", "answered question q of run r")
	s.operator.want(t, "DELETE /conversations/c/members/42", "", 200, "")
	mail.want(t, answer, `{"user":42,"value":"yes"}`, 404, "20102") // a repetition needs access too
	mail.want(t, "POST /c/runs/r/cancel", `{"user":"alice"}`, 200, `"cancelled_by":"alice"`)
	s.awaitAudit(t, "actor=mail&user=alice", "requested cancellation of run r")
}

func TestKeyActsForUsersOverNATS(t *testing.T) {
	t.Parallel()
	s := startRunsServer(t, app.Options{})
	s.operator.want(t, "POST /conversations", `{"id":"other","owner":"alice"}`, 201, "")
	for name, limits := range map[string]string{"all": "", "prefix": `,"conversations":["c"]`, "workflow": `,"categories":["workflow"]`} {
		t.Run(name, func(t *testing.T) {
			nc := s.natsKey(t, name, `"act_for_users":true`+limits)
			p, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
			testkit.Must(t, err)
			s.ask(t, name, "")
			if _, err := p.CancelRun(t.Context(), "c", name, "eve"); !errors.Is(err, status.ErrNotTheirs) {
				t.Errorf("a user without access: %v", err)
			}
			if _, err := p.CancelRun(t.Context(), "other", name, "alice"); errors.Is(err, status.ErrNotGranted) != (name == "prefix") {
				t.Errorf("another conversation: %v", err)
			}
			run, err := p.AnswerRun(t.Context(), "c", name, broadcaster.UserAnswer{User: "bob", Question: "q", Value: "no", Attempt: 1})
			if a := run.Questions["q"].Answer; err != nil || a == nil || a.User != "bob" || string(a.Value) != `"no"` {
				t.Fatalf("%+v, %v", run, err)
			}
			if run, err = p.CancelRun(t.Context(), "c", name, "alice"); err != nil || run.CancelledBy != "alice" {
				t.Errorf("%+v, %v", run, err)
			}
			s.awaitAudit(t, "user=bob&actor="+name, "answered question q of run "+name)
			for body, want := range map[string]string{`{"op":"get","run":"r"}`: "only cancel and answer", `{"op":`: "invalid"} {
				if m, err := nc.Request("act.c."+name, []byte(body), testkit.WaitLimit); err != nil || !strings.Contains(string(m.Data), want) {
					t.Errorf("%s: %v, %v", body, m, err)
				}
			}
		})
	}
}

func TestOtherNATSClientsCannotActForUsers(t *testing.T) {
	t.Parallel()
	const users = `{ user: free, password: p }, { user: wide, password: p, permissions: { publish: { allow: ["*.>"] } } }
		{ user: explicit, password: p, permissions: { publish: { allow: ["act.*.*.mail"] } } }`
	const widened = `{ nkey: $SERVICE_KEY, permissions: { publish: { allow: ["act.>"] } } }`
	for name, overlay := range map[string]string{"added users": users, "widened role": users + "\n" + widened} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var opts app.Options
			opts.Engine.Config = []byte("accounts { STATUS { users: [\n" + overlay + "\n] }, LIMITED { users: [ { user: limited, password: p } ] } }")
			s := startRunsServer(t, opts)
			s.ask(t, "r", "")
			s.natsKey(t, "mail", `"act_for_users":true,"conversations":["c"]`)
			builtIn, err := nats.NkeyOptionFromSeed(keys.ServiceFile(s.dataDir))
			testkit.Must(t, err)
			plain, prefix := s.natsKey(t, "plain", `"act_for_users":false`), s.natsKey(t, "prefix", `"conversations":["c"]`)
			clients := map[string]*nats.Conn{"plain": plain, "prefix": prefix, "built-in": s.connect(t, builtIn)}
			for _, user := range []string{"free", "wide", "explicit", "limited"} {
				clients[user] = s.connect(t, nats.UserInfo(user, "p"))
			}
			cancel := []byte(`{"op":"cancel","run":"r","user":"alice"}`)
			for client, nc := range clients {
				for _, subject := range []string{"act.c.mail", "act.statuswire.c.mail"} {
					before := nc.LastError()
					testkit.Must(t, nc.PublishRequest(subject, "_INBOX_key.mail.1", cancel))
					testkit.Must(t, nc.FlushTimeout(time.Minute))
					if err := nc.LastError(); err == before || !errors.Is(err, nats.ErrPermissionViolation) {
						t.Errorf("%s on %s: %v", client, subject, err)
					}
				}
			}
			for subject, nc := range map[string]*nats.Conn{"act.c.prefix": prefix, "status.c._run": plain} {
				m, err := nc.Request(subject, cancel, testkit.WaitLimit)
				testkit.Must(t, err)
				if !errors.Is(status.ErrorOf(m.Data), status.ErrNotGranted) {
					t.Errorf("%s: %s", subject, m.Data)
				}
			}
			s.awaitAudit(t, "actor=prefix", "may not act for users")
			s.service.want(t, "GET /c/runs/r", "", 200, `"state":"waiting"`)
		})
	}
}
