//go:build compat

package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestUpgradeKeepsDataOfReusedAndImportedID(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "0.5", func(t *testing.T, r *release) {
		n := newNode(t).start(t, r.Binary(t))
		n.cli(t, "conversation", "create", "jobs", "--owner", "bob")
		n.cli(t, "conversation", "delete", "jobs")
		n.cli(t, "conversation", "create", "jobs", "--owner", "alice")
		w := worker{t, n, n.builtInToken(t, "service")}
		w.do("PUT", "r", "{}")
		w.append("r", "log", "first", "live text")
		line := fmt.Sprintf(`{"id":"jobs","owner":"alice","created":%q}`, time.Now().Format(time.RFC3339Nano))
		n.cli(t, "conversation", "import", tempFile(t, "all.jsonl", line))
		n.stop(t)

		n.start(t, currentBinary(t))
		if history := n.call(t, 200, n.token(t, "alice"), "GET "+jobsPath+"/history?after=0", ""); !strings.Contains(history, "live text") {
			t.Errorf("the history has lost its status: %s", history)
		}
		w.want("r", map[string]any{".parts.log": "live text"})
	})
}

func TestRunQueuedBeforeUpgradeStaysQueuedAfterStatus(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "0.5", func(t *testing.T, r *release) {
		n := newNode(t).start(t, r.Binary(t))
		n.cli(t, "conversation", "create", "jobs", "--owner", "alice")
		w := worker{t, n, n.builtInToken(t, "service")}
		w.do("PUT", "queued", `{"queued":true}`)
		afterCancel := map[string]string{"queued": "cancelled", "started": "running"}
		for run := range afterCancel {
			w.do("PUT", run, `{"attempt":"next","worker":"w1"}`)
			w.do("POST", run+"/release", `{"attempt":1,"worker":"w1","keep_timeout":true}`)
		}
		n.stop(t)

		n.start(t, currentBinary(t))
		for run, state := range afterCancel {
			w.write(200, run, 1, `"text":"Number 3 in the queue"`)
			w.as(n.token(t, "alice"), 200, run+"/cancel", "")
			w.want(run, map[string]any{".state": state})
		}
	})
}
