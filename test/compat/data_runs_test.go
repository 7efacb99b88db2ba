//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const (
	jobsPath = "/v1/conversations/jobs"
	runsPath = jobsPath + "/runs/"
	// chatText is the beginning of an answer, as streamChat of 0.3 encodes it.
	chatText = "\x1e" + `{"type":"start"}` + "\n\x1e" + `{"type":"text-start","id":"0"}` + "\n\x1e" + `{"type":"text-delta","id":"0","delta":""}` + "\nHello"
)

// storedRuns maps the id of each run in a fixture to its flattened JSON.
type storedRuns map[string]map[string]any

// worker reports runs in the conversation jobs over HTTP.
type worker struct {
	t     *testing.T
	node  *node
	token string
}

func (w worker) do(method, path, body string) string {
	w.t.Helper()
	return w.node.call(w.t, 200, w.token, method+" "+runsPath+path, body)
}

func (w worker) get(run string) map[string]any {
	w.t.Helper()
	fields := flattenJSON(w.t, w.do("GET", run, ""))
	delete(fields, ".up_to_seq") // depends on other statuses
	delete(fields, ".epoch")     // changes at every start
	return fields
}

// append sends a delta, whose message id is made of the run and the name.
func (w worker) append(run, part, name, text string) {
	w.t.Helper()
	body, err := json.Marshal(map[string]string{"category": "engine", "run": run, "append": part, "id": run + "-" + name, "text": text})
	testkit.Must(w.t, err)
	w.node.call(w.t, 200, w.token, "POST "+jobsPath+"/statuses", string(body))
}

// populateRuns stores a run in each state and a question in each state, with every optional field.
func populateRuns(t *testing.T, n *node, service string, users map[string]string) storedRuns {
	const question = `{"text":"Deploy?","options":["yes","no"],"timeout":"2h","metadata":{"risk":"low"}}`
	n.cli(t, "conversation", "create", "jobs", "--owner", "alice", "--member", "bob")
	w := worker{t, n, service}
	for _, id := range []string{"open", "waiting", "cancelling", "completed", "failed", "cancelled"} {
		w.do("PUT", id, fmt.Sprintf(`{"title":"Größe <b>","timeout":"1h","cancelable":%t,"controllers":["alice"],"metadata":{"model":"small"}}`, id != "open"))
		w.append(id, "answer", "first", "größer 🙂\n")
		w.append(id, "reasoning", "second", " ")
		n.call(t, 200, service, "POST "+jobsPath+"/statuses", `{"category":"progress","run":"`+id+`","text":"half","metadata":{"step":1,"total_steps":2}}`)
	}
	w.do("PUT", "chat", `{"timeout":"1h","metadata":{"format":"ai-sdk","worker":"w1"}}`)
	w.append("chat", "chat", "first", chatText)
	w.do("PUT", "silent", `{"timeout":"100ms"}`)
	w.do("PUT", "waiting/questions/expired", `{"text":"Anybody?","timeout":"100ms"}`)
	for _, path := range []string{"waiting/questions/answered", "waiting/questions/first", "waiting/questions/second", "failed/questions/closed"} {
		w.do("PUT", path, question)
	}
	n.call(t, 200, users["alice"], "POST "+runsPath+"waiting/questions/answered/answer", `{"value":"no"}`)
	n.call(t, 200, users["alice"], "POST "+runsPath+"cancelling/cancel", "")
	n.call(t, 200, users["alice"], "POST "+runsPath+"cancelled/cancel", "")
	w.do("POST", "completed/end", `{"state":"completed","result":{"pages":[1,2]}}`)
	w.do("POST", "failed/end", `{"state":"failed","error":{"description":"the model is down"}}`)
	w.do("POST", "cancelled/end", `{"state":"cancelled"}`)
	testkit.Eventually(t, "a run and a question to time out", func() bool {
		return w.get("silent")[".state"] == "timed_out" && w.get("waiting")[".questions.expired.state"] == "expired"
	})

	runs := storedRuns{}
	for _, id := range []string{"open", "waiting", "cancelling", "completed", "failed", "cancelled", "chat", "silent"} {
		runs[id] = w.get(id)
	}
	return runs
}

// check compares the node's runs with the expected ones. A run may have gained fields.
func (runs storedRuns) check(t *testing.T, w worker) {
	t.Helper()
	list := w.node.call(t, 200, w.token, "GET "+jobsPath+"/runs", "")
	for id, want := range runs {
		if !strings.Contains(list, `"id":"`+id+`"`) {
			t.Errorf("run %s is not listed: %s", id, list)
		}
		w.want(id, want)
	}
}

// checkAndContinue checks the runs and then modifies them. It returns the new expected state,
// so that a rollback also reads records that the current code has rewritten. The fixture has
// enough open questions for two calls.
func (runs storedRuns) checkAndContinue(t *testing.T, r *release, n *node, service string, users map[string]string) storedRuns {
	w := worker{t, n, service}
	runs.check(t, w)
	next := storedRuns{}
	for id, fields := range runs {
		next[id] = maps.Clone(fields)
		delete(next[id], ".rev")
	}
	round := "first"
	if runs["waiting"][".questions.first.state"] != "open" {
		round, next["waiting"][".state"] = "second", "running"
	}

	answer := "POST " + runsPath + "waiting/questions/" + round + "/answer"
	n.call(t, 404, users["bob"], answer, `{"value":"yes"}`) // not a controller
	n.call(t, 400, users["alice"], answer, `{"value":"not an option"}`)
	n.call(t, 200, users["alice"], answer, `{"value":"yes"}`)
	for field, value := range map[string]string{".state": "answered", ".answer.user": "alice", ".answer.value": "yes"} {
		next["waiting"][".questions."+round+field] = value
	}
	for id, part := range map[string]string{"open": "answer", "chat": "chat"} {
		w.do("POST", id+"/heartbeat", "")
		w.append(id, part, "first", map[string]string{"open": "größer 🙂\n", "chat": chatText}[id]) // a retry is not appended
		if !r.atLeast("0.4") {                                                                     // which stores checksums, and rejects other text
			w.append(id, part, "first", "other text")
		}
		w.append(id, part, "continued-"+round, " and more")
		next[id][".parts."+part] = fmt.Sprint(runs[id][".parts."+part], " and more")
	}
	w.do("POST", "cancelling/end", `{"state":"cancelled"}`)
	next["cancelling"][".state"] = "cancelled"

	n.call(t, 409, users["alice"], "POST "+runsPath+"waiting/questions/answered/answer", `{"value":"yes"}`)
	n.call(t, 409, users["alice"], "POST "+runsPath+"open/cancel", "") // not cancelable
	n.call(t, 409, service, "POST "+jobsPath+"/statuses", `{"category":"engine","run":"completed","append":"answer","text":"too late"}`)
	next.check(t, w)
	return next
}

// checkPartCategories reads run text with category-restricted keys. Chunks stored by 0.3
// have no categories.
func checkPartCategories(t *testing.T, n *node) {
	for category, reads := range map[string]bool{"engine": true, "tool": false} {
		var key struct{ Token string }
		out := n.cli(t, "key", "create", category, "--role", "service", "--category", "workflow", "--category", category, "--bearer", "--json")
		testkit.Must(t, json.Unmarshal([]byte(out), &key))
		for _, run := range []string{"open", "completed"} {
			if text, ok := (worker{t, n, key.Token}).get(run)[".parts.answer"]; ok != reads {
				t.Errorf("a key for %s reads %q of the run %s", category, text, run)
			}
		}
		n.cli(t, "key", "revoke", category)
	}
}

// checkRetries starts a second attempt of the fixture's runs.
func checkRetries(t *testing.T, w worker) {
	for id, tt := range map[string]struct {
		resume bool
		want   string
	}{"failed": {true, "größer 🙂\nagain"}, "open": {false, "again"}, "silent": {false, "again"}} {
		w.do("PUT", id, fmt.Sprintf(`{"attempt":2,"resume":%t,"timeout":"1h"}`, tt.resume))
		w.node.call(t, 200, w.token, "POST "+jobsPath+"/statuses", `{"category":"engine","attempt":2,"append":"answer","text":"again","run":"`+id+`"}`)
		if got := w.get(id); got[".state"] != "running" || got[".parts.answer"] != tt.want {
			t.Errorf("the second attempt of %s is %v", id, got)
		}
	}
}
