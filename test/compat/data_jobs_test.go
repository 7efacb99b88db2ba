//go:build compat

package compat

import (
	"maps"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// storedJobs holds what 0.5 added to runs: queues, steps, approvers and the point of no return.
type storedJobs struct {
	runs storedRuns
	// unused has the id prefix of each set of runs that has not been continued yet. An upgrade
	// continues the first set, and the rollback after it the second.
	unused []string
}

// jobRuns are the ids of one set, without its prefix.
var jobRuns = []string{"queued", "dropped", "job", "done", "broken", "later", "approval", "committing", "committed"}

func populateJobs(w worker, users map[string]string) storedJobs {
	jobs := storedJobs{runs: storedRuns{}, unused: []string{"first-", "second-"}}
	for _, p := range jobs.unused {
		w.do("PUT", p+"queued", `{"queued":true,"queue_timeout":"7d","title":"Import","controllers":["alice"],"metadata":{"file":"a.csv"}}`)
		w.do("PUT", p+"dropped", `{"queued":true}`)
		w.as(users["alice"], 200, p+"dropped/cancel", "")

		step := `{"parent":"` + p + `job","attempt":"next","worker":"w1","timeout":"1d"}`
		w.do("PUT", p+"job", `{"queued":true,"controllers":["alice"]}`)
		w.do("PUT", p+"later", `{"queued":true,"parent":"`+p+`job"}`)
		w.do("PUT", p+"done", step)
		w.do("POST", p+"done/end", `{"state":"completed"}`)
		w.do("PUT", p+"broken", step)
		w.do("POST", p+"broken/end", `{"state":"failed","error":"row 7"}`)
		w.do("PUT", p+"approval", step)
		w.write(200, p+"approval", 1, `"append":"log","text":"checked"`)
		w.do("PUT", p+"approval/questions/withdrawn", `{"text":"Notify?","needs_worker":true}`)
		w.do("DELETE", p+"approval/questions/withdrawn", "")
		w.do("PUT", p+"approval/questions/go", `{"text":"Import?","approvers":["bob"],"timeout":"1d"}`)
		w.do("POST", p+"approval/release", `{"attempt":1,"worker":"w1","keep_timeout":true}`)

		for _, id := range []string{"committing", "committed"} {
			w.do("PUT", p+id, `{"attempt":1,"timeout":"1d"}`)
			w.do("PATCH", p+id, `{"cancelable":false}`)
		}
		w.do("POST", p+"committed/end", `{"state":"failed"}`)

		w.want(p+"job", map[string]any{".queued": true, ".children.queued": 1.0, ".children.waiting": 1.0, ".children.completed": 1.0, ".children.failed": 1.0})
		jobs.record(w, p)
	}
	w.do("PUT", "deleted", "{}")
	w.append("deleted", "log", "first", "deleted text")
	w.do("POST", "deleted/end", `{"state":"completed"}`)
	w.node.call(w.t, 200, w.node.builtInToken(w.t, "operator"), "DELETE admin/v1/admin/conversations/jobs/runs/deleted", "")
	return jobs
}

// record makes the node's runs with the prefix the expected ones.
func (jobs storedJobs) record(w worker, prefix string) {
	for _, id := range jobRuns {
		jobs.runs[prefix+id] = w.get(prefix + id)
	}
}

// checkAndContinue checks all runs, and takes one set further. It returns the new expected state.
func (jobs storedJobs) checkAndContinue(w worker, users map[string]string) storedJobs {
	jobs.runs.check(w.t, w)
	w.node.call(w.t, 404, w.token, "GET "+runsPath+"deleted", "")
	const next = `{"attempt":"next","worker":"w2","resume":true,"timeout":"1d"}`
	p, alice, bob := jobs.unused[0], users["alice"], users["bob"]

	w.do("PUT", p+"queued", next)
	w.want(p+"queued", map[string]any{".queued": nil, ".attempt": 1.0, ".metadata.file": "a.csv"})
	w.as(bob, 404, p+"queued/cancel", "") // not a controller
	w.do("PUT", p+"dropped", next)
	w.want(p+"dropped", map[string]any{".state": "cancelled"})

	w.as(alice, 403, p+"approval/questions/go/answer", `{"value":"yes"}`) // a controller, but no approver
	w.as(alice, 409, p+"approval/questions/withdrawn/answer", `{"value":"yes"}`)
	w.as(bob, 200, p+"approval/questions/go/answer", `{"value":"yes"}`)
	w.do("PUT", p+"approval", next)
	w.do("POST", p+"approval/end", `{"state":"completed","attempt":2}`)
	w.want(p+"approval", map[string]any{".parts.log": "checked", ".questions.go.answer.user": "bob"})

	w.as(bob, 404, p+"later/cancel", "") // a step has its parent's controllers
	w.as(alice, 200, p+"job/cancel", "")
	w.await(p+"later", "cancelled")
	w.await(p+"job", "cancelled")
	w.want(p+"job", map[string]any{".children.completed": 2.0, ".children.queued": 0.0})

	w.as(alice, 409, p+"committing/cancel", "")
	w.do("POST", p+"committing/end", `{"state":"completed"}`)
	w.do("PUT", p+"committed", next)
	w.want(p+"committed", map[string]any{".state": "running", ".attempt": 2.0, ".no_return_attempt": 1.0})

	continued := storedJobs{runs: maps.Clone(jobs.runs), unused: jobs.unused[1:]}
	continued.record(w, p)
	return continued
}

// as sends a POST with a user's token, and requires the status code.
func (w worker) as(token string, code int, path, body string) {
	w.t.Helper()
	w.node.call(w.t, code, token, "POST "+runsPath+path, body)
}

// want compares fields of a run. nil stands for a missing field.
func (w worker) want(run string, fields map[string]any) {
	w.t.Helper()
	got := w.get(run)
	for path, value := range fields {
		if got[path] != value {
			w.t.Errorf("run %s: %s is %#v, want %#v", run, path, got[path], value)
		}
	}
}

func (w worker) await(run, state string) {
	w.t.Helper()
	testkit.Eventually(w.t, "run "+run+" to be "+state, func() bool { return w.get(run)[".state"] == state })
}
