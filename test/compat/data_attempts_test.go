//go:build compat

package compat

import (
	"fmt"
	"testing"
)

const retriedRun = "deploy:42"

// populateAttempts stores runs in their second attempt, and adds them to runs. retriedRun is open,
// exclusive and has a replaced part.
func populateAttempts(w worker, runs storedRuns) {
	w.do("PUT", retriedRun, `{"attempt":1,"worker":"w1","exclusive":"deploy","replace":true,"timeout":"1d"}`)
	w.write(200, retriedRun, 1, `"append":"log","text":"discarded"`)
	w.do("PUT", retriedRun+"/questions/go", `{"text":"Deploy to staging?"}`)
	w.do("PUT", retriedRun, `{"attempt":"next","worker":"w2"}`)
	w.write(200, retriedRun, 2, `"append":"plan","text":"draft"`)
	w.write(200, retriedRun, 2, `"append":"plan","text":"final","replace":true,"id":"replacement"`)
	w.write(200, retriedRun, 2, `"append":"plan","text":" plan"`)
	w.do("PUT", retriedRun+"/questions/go", `{"text":"Deploy to production?","attempt":2}`)

	w.do("PUT", "resumed", `{"attempt":1,"replace":true,"timeout":"1d"}`)
	w.write(200, "resumed", 1, `"append":"log","text":"kept"`)
	w.write(200, "resumed", 1, `"append":"plan","text":"draft"`)
	w.do("POST", "resumed/end", `{"state":"failed"}`)
	w.do("PUT", "resumed", `{"attempt":2,"resume":true}`)
	w.write(200, "resumed", 2, `"append":"plan","text":"final plan","replace":true`)
	w.do("POST", "resumed/end", `{"state":"completed","attempt":2}`)

	for id, log := range map[string]any{retriedRun: nil, "resumed": "kept"} {
		runs[id] = w.get(id)
		if runs[id][".parts.plan"] != "final plan" || runs[id][".parts.log"] != log {
			w.t.Fatalf("the release reports the run %v", runs[id])
		}
	}
}

// write sends a status with further JSON fields, and requires the status code.
func (w worker) write(code int, run string, attempt int, fields string) {
	w.t.Helper()
	w.node.call(w.t, code, w.token, "POST "+jobsPath+"/statuses", fmt.Sprintf(`{"category":"engine","run":%q,"attempt":%d,%s}`, run, attempt, fields))
}

// checkAttempts checks that retriedRun still rejects other workers, and that its own can continue.
func checkAttempts(t *testing.T, w worker, alice string) {
	w.write(409, retriedRun, 1, `"append":"log","text":"from the first attempt"`)
	w.node.call(t, 409, w.token, "PUT "+runsPath+retriedRun, `{"attempt":2,"worker":"w3"}`)
	w.node.call(t, 409, w.token, "PUT "+runsPath+"rival", `{"exclusive":"deploy"}`)
	w.node.call(t, 409, alice, "POST "+runsPath+retriedRun+"/questions/go/answer", `{"value":"yes"}`) // could be meant for staging

	// The first three are retries.
	w.do("PUT", retriedRun, `{"attempt":"next","worker":"w2"}`)
	w.do("PUT", retriedRun+"/questions/go", `{"text":"Deploy to production?","attempt":2}`)
	w.write(200, retriedRun, 2, `"append":"plan","text":"final","replace":true,"id":"replacement"`)
	w.write(200, retriedRun, 2, `"append":"step","text":"one"`)
	w.write(200, retriedRun, 2, `"append":"step","text":"two","replace":true`)
	if got := w.get(retriedRun); got[".parts.plan"] != "final plan" || got[".parts.step"] != "two" || got[".parts.log"] != nil {
		t.Errorf("the continued run is %v", got)
	}
}
