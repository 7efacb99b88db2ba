//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

func TestShellPublish(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `for i in 1 2; do statuswire publish c1 info --id once --priority high --metadata '{"n":1}' -- -text; done`).want(t, 0, "", "")
	wantContains(t, "status", r.run(t, "tail", "c1", "--json", "--no-follow"), `"priority":"high"`, `"metadata":{"n":1}`)
	r.start(t, `for i in 1 2; do printf '\xef\xbb\xbfa\r\n\r\na\nb\xff' | statuswire publish c1 info --id lines; done`).want(t, 0, "", "")
	if got := r.texts(t, "info"); got != "-text\na\na\nb\uFFFD\n" {
		t.Errorf("stored %q", got)
	}

	r.start(t, `(head -c 200000 /dev/zero; echo; echo next) | statuswire publish c1 error`).want(t, 0, "", "is cut")
	if !strings.HasSuffix(r.texts(t, "error"), "\x00…\nnext\n") {
		t.Error("the long line, or the one after it, is missing")
	}

	if job := r.start(t, `seq 2500 | statuswire publish c1 tool && seq 2500`).wait(t, 0); r.texts(t, "tool") != job.out.String() {
		t.Error("lines are missing or out of order")
	}

	// The producer writes more than the queue holds, and still succeeds.
	for arguments, warning := range map[string]string{"c2 info": "unknown conversation", "c1 info --data none --timeout 50ms": "no server is running"} {
		r.start(t, `seq 400000 | statuswire publish `+arguments+`; echo ${PIPESTATUS[@]}`).want(t, 0, "0 1\n", warning)
	}
}
