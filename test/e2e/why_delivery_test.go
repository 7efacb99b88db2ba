//go:build e2e

package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The user is subscribed and gets nothing. `why` begins with the cause, and still ends with its diagnosis.
func TestWhyFollowsStatusFromPublisher(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, key, subject, payload string
		isEarlier                   bool // published before the subscription
		want                        []string
	}{
		{name: "nothing is published", want: []string{`No status of "c1" has reached this server`}},
		{name: "the payload is not JSON", subject: "status.c1.info", payload: "hello", want: []string{`The server rejected what a service over NATS sent to "c1"`, "JSON"}},
		{name: "the category is unknown", subject: "status.c1.news", want: []string{"The server rejected", `"news"`}},
		{name: "the id is misspelt", subject: "status.C1.info", want: []string{"The server rejected", `"C1"`}},
		{name: "the category is missing", subject: "status.c1", want: []string{`a status needs the subject status.<conversation>.<category>, not "status.c1"`}},
		{name: "the key is limited", key: "tools", subject: "status.c1.info", want: []string{`the key may not publish to "status.c1.info"`}},
		{name: "the page follows another category", subject: "status.c1.tool", want: []string{"The newest status is on status.c1.tool, but alice subscribes to status.c1.info"}},
		{name: "the status came first", subject: "status.c1.info", isEarlier: true, want: []string{"Nothing was published since alice connected"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := startStatuswire(t)
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			key := "service"
			if tt.key != "" {
				key = tt.key
				s.run(t, "key", "create", key, "--role", "service", "--category", "tool")
			}
			payload := tt.payload
			if payload == "" {
				payload = `{"text":"hello"}`
			}
			if tt.isEarlier {
				publishTexts(t, s, tt.subject, "hello")
			}
			connectWithClaim(t, s, claimToken(t, s)).follow(t, "status.c1.info")
			if tt.subject != "" && !tt.isEarlier {
				service := connectAs(t, s, key, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
				testkit.Must(t, service.Publish(tt.subject, []byte(payload)))
			}
			var lines []string
			testkit.Eventually(t, "the first line has "+tt.want[0], func() bool {
				lines = strings.Split(s.run(t, "why", "--user", "alice", "--conversation", "c1"), "\n")
				return strings.Contains(lines[0], tt.want[0])
			})
			wantContains(t, "the first line", lines[0], tt.want...)
			wantContains(t, "the last line", lines[len(lines)-1], "diagnosis   alice is subscribed on 1 of 1 connections.")
		})
	}
}

func TestWhyHasNoCauseOnceStatusesArrive(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	service := newHTTPPublisher(t, s, "c1")
	sub := connectWithClaim(t, s, claimToken(t, s)).follow(t, "status.c1.*")
	service.wantPostCode(t, 400, `{"text":"no category"}`)
	service.wantPostCode(t, 200, `{"category":"info","text":"fixed"}`)
	nextText(t, sub)
	var report struct {
		Diagnosis struct {
			Causes   []any
			Delivery struct {
				Steps  []struct{ Step, Found string }
				Causes []any
			}
		}
	}
	out := s.run(t, "why", "--json", "--user", "alice", "--conversation", "c1")
	testkit.Must(t, json.Unmarshal([]byte(out), &report))
	if d := report.Diagnosis; len(d.Causes)+len(d.Delivery.Causes) > 0 || len(d.Delivery.Steps) != 3 {
		t.Errorf("got %s", out)
	}
	wantContains(t, "the steps", out, `the key \"service\" over HTTP: 1 rejected`, "have received 1 messages")
}

func TestAddingCategoryBeyondSetLimitWarns(t *testing.T) {
	t.Parallel()
	for config, warns := range map[string]bool{"": false, "limits { categories_per_conversation: 10 }": false, "limits { count_wildcards: true }": true} {
		s := startStatuswire(t, "--config", writeConfig(t, config))
		if created := s.command(t, "", strings.Fields("conversation create c1 --owner alice --category a --category b --category c --category d")...); created.err != "" {
			t.Errorf("%q: ten categories: %+v", config, created)
		}
		for _, result := range []cliResult{
			s.command(t, "", "conversation", "category", "add", "c1", "--category", "e"),
			s.command(t, `{"id":"c2","owner":"alice","categories":["a","b","c","d","e"]}`, "conversation", "import", "-"),
		} {
			if result.code != 0 || strings.Contains(result.err, "has 11 categories, and a connection may subscribe to 10") != warns {
				t.Errorf("%q: the eleventh category: %+v", config, result)
			}
		}
	}
}
