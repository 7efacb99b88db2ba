//go:build e2e

package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestRunTransitionsOverHTTP(t *testing.T) {
	t.Parallel() // mostly idle
	// Each row reads a user's history twice, which is more than one address may do by default.
	s := startWithSettings(t, "limits { upgrades: 100000, upgrades_per_address: 100000 }")
	service := newHTTPPublisher(t, s, "c1")
	senders := map[status.UserID]httpPublisher{"": service, "alice": service.asUser(t, "alice"), "bob": service.asUser(t, "bob")}
	runstest.RunInRealTime(t, 5*time.Second, func(t *testing.T) runstest.Server {
		h, conversation := httpRuns{t, map[status.UserID]httpPublisher{}}, rand.Text()
		s.run(t, "conversation", "create", conversation, "--owner", "alice", "--member", "bob")
		for user, sender := range senders {
			h.senders[user] = httpPublisher{s, sender.token, conversation}
		}
		return h
	})
}

// httpRuns implements runstest.Server.
type httpRuns struct {
	t       *testing.T
	senders map[status.UserID]httpPublisher
}

func (h httpRuns) Do(user status.UserID, request []byte) (run status.Run, err error) {
	var fields map[string]any
	testkit.Must(h.t, json.Unmarshal(request, &fields))
	op, _ := runop.Find(fields["op"].(string))
	_, path, _ := strings.Cut(op.Path, "/runs/")
	for _, name := range []string{"op", "run", "question"} {
		path = strings.Replace(path, "{"+name+"}", url.PathEscape(fmt.Sprint(fields[name])), 1)
		delete(fields, name)
	}
	body, err := json.Marshal(fields)
	testkit.Must(h.t, err)
	if op.Method == http.MethodGet {
		body = nil
	}
	code, reply, _ := h.senders[user].runRetried(h.t.Context(), op.Method, path, string(body))
	if code == http.StatusOK {
		err = json.Unmarshal(reply, &run)
		return run, err
	}
	var refusal struct{ Error status.Error }
	if json.Unmarshal(reply, &refusal) != nil || refusal.Error.Code != code {
		return run, fmt.Errorf("got %d %s", code, reply)
	}
	return run, &refusal.Error
}

func (h httpRuns) TimeOut(id string) (run status.Run) {
	testkit.Eventually(h.t, "the run times out", func() bool {
		run = h.senders[""].mustRun(h.t, "GET", fmt.Sprintf("%s?wait=10s&rev=%d", url.PathEscape(id), run.Rev), "")
		return run.State.Ended()
	})
	return run
}

func (h httpRuns) Events(id string) (kinds []string) {
	for _, event := range runEventsSeenBy(h.t, h.senders["alice"])[id] {
		kinds = append(kinds, strings.Fields(event)[0])
	}
	return kinds
}
