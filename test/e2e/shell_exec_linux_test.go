//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestShellExecIsTransparent(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	for _, tt := range []struct {
		id, script             string
		code                   int
		stdout, stderr, stored string
	}{
		{"stdin", `echo in | $RUN cat`, 0, "in\n", "", "in\n"},
		{"stderr/é?", `$RUN sh -c 'echo err >&2; exit 42'`, 42, "", "err\n", "err\n"},
		{"merged", `$RUN sh -c 'echo 1; echo 2 >&2; echo 3' 2>&1`, 0, "1\n2\n3\n", "", "1\n2\n3\n"},
		{"arguments", `$RUN printf '%s\0' $'\xe9' --help -- ''`, 0, "\xe9\x00--help\x00--\x00\x00", "", "\uFFFD\x00--help\x00--\x00\x00"},
		{"split", `$RUN sh -c 'printf "\303"; statuswire publish c1 info flush; printf "\251"'`, 0, "é", "", "é"},
		{"descriptor", `$RUN cat <(echo passed)`, 0, "passed\n", "", "passed\n"},
		{"no-shebang", `echo 'echo $STATUSWIRE_RUN' >s; chmod +x s; $RUN ./s`, 0, "no-shebang\n", "", "no-shebang\n"},
		{"missing", `$RUN no-such-program`, 127, "", "not found", ""},
		{"not-executable", `touch s; $RUN ./s`, 126, "", "permission denied", ""},
		{"killed", `$RUN sh -c 'kill -9 $$'`, 137, "", "", ""},
		{"nohup", `nohup $RUN sh -c 'kill -HUP $$ $PPID; echo alive'`, 0, "alive\n", "", "alive\n"},
		{"disk-full", `$RUN echo lost >/dev/full`, 1, "", "no space left", "lost\n"},
		{"background", `mkfifo f; $RUN sh -c 'cat f & echo now'; echo later >f`, 0, "now\nlater\n", "", "now\n"},
		{"nested", `$RUN sh -c 'cd /; $EXEC --id inner -- printenv STATUSWIRE_RUN'`, 0, "inner\n", "", "inner\n"},
		{"below-limit", `$RUN sh -c 'yes éé | head -c 500000' | wc -c`, 0, "500000\n", "", strings.Repeat("éé\n", 100_000)},
	} {
		t.Run(tt.id, func(t *testing.T) {
			r.start(t, `RUN="$EXEC --id `+tt.id+` --"; `+tt.script).want(t, tt.code, tt.stdout, tt.stderr)
			state := status.RunFailed
			if tt.code == 0 {
				state = status.RunCompleted
			}
			r.wantOutput(t, tt.id, state, tt.stored)
		})
	}
	r.start(t, `$EXEC --id head -- yes | head -1`).want(t, 141, "y\n", "")
	r.awaitRun(t, "head", status.RunFailed)
}

func TestShellExecSurvivesSilenceLongerThanTimeout(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `$EXEC --id quiet --timeout 10s -- head -1`)
	r.awaitRun(t, "quiet", status.RunRunning)
	r.wantRunReply(t, "", "PUT runs/clock", `{"timeout":"11s"}`, "running")
	r.wantRunReply(t, "", "GET runs/clock?wait=60s&rev=1", "", "timed_out")
	job.send(t, "done\n")
	job.want(t, 0, "done\n", "")
	r.wantOutput(t, "quiet", status.RunCompleted, "done\n")
}

// Each sleep holds descriptor 3, so wait also shows that no descendant is left.
func TestShellExecStopsAllDescendants(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	const stubborn = `sh -c 'trap "" TERM; echo up; sleep 999'`
	for _, tt := range []struct {
		id, arguments string
		code          int
	}{
		{"obeys", `--grace 1h -- sh -c 'sleep 999 & echo up; wait'`, 143},
		{"ignores", `--grace 100ms -- ` + stubborn, 137},
		{"child-ignores", `--grace 1s -- sh -c '(trap "" TERM; echo up; sleep 999) & wait'`, 143},
		{"nested", `--grace 1s -- $EXEC -- ` + stubborn, 137},
	} {
		job := r.start(t, `$EXEC 3>&1 --id `+tt.id+" "+tt.arguments)
		awaitPrinted(t, &job.out, "up")
		r.awaitRun(t, tt.id, status.RunRunning)
		r.wantRunReply(t, r.alice, "POST runs/"+tt.id+"/cancel", "", "cancel_requested")
		job.want(t, tt.code, "up\n", "")
		r.wantOutput(t, tt.id, status.RunCancelled, "up\n")
	}

	job := r.start(t, `$EXEC --id operator -- sleep 999`)
	r.awaitRun(t, "operator", status.RunRunning)
	r.run(t, "run", "end", "c1", "operator")
	job.wait(t, 143)

	job = r.start(t, `exec $EXEC 3>&1 --id signal -- sh -c 'sleep 999 & trap "echo bye; exit 7" TERM; echo up; wait'`)
	awaitPrinted(t, &job.out, "up")
	testkit.Must(t, job.cmd.Process.Signal(syscall.SIGTERM))
	job.want(t, 7, "up\nbye\n", "")
	r.wantOutput(t, "signal", status.RunFailed, "up\nbye\n")
}

func TestShellExecKeepsEndOfLongOutput(t *testing.T) {
	t.Parallel()
	r := newShellRig(t, "--config", writeConfig(t, "runs { text: 1KB }"))
	job := r.start(t, `$EXEC --id long -- seq 100000`).wait(t, 0)
	stored := r.awaitRun(t, "long", status.RunCompleted).Parts["output"]
	marker, end, _ := strings.Cut(stored, "\n")
	omitted, isEnd := strings.CutSuffix(job.out.String(), end)
	if !isEnd || len(end) < 256 || marker != fmt.Sprintf("[… %d bytes of earlier output omitted]", len(omitted)) {
		t.Errorf("stored output: %q", stored)
	}
}

func TestShellExecOnlyWarnsWhenReportingFails(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer hung.Close()
	for prefix, warning := range map[string]string{
		`statuswire exec c1 --flush-timeout 1h --data none`:         "no server is running",
		`statuswire exec c2 --flush-timeout 1h`:                     "unknown conversation",
		`STATUSWIRE_URL=$URL $EXEC`:                                 "STATUSWIRE_TOKEN",
		`STATUSWIRE_URL=$URL STATUSWIRE_TOKEN=${SERVICE%???} $EXEC`: "20201",
		`STATUSWIRE_URL=$SERVICE STATUSWIRE_TOKEN=$URL $EXEC`:       "STATUSWIRE_URL",
		`$EXEC --category unknown --id no-output`:                   "output is incomplete",
		`STATUSWIRE_URL=http://` + hung.Addr().String() + ` STATUSWIRE_TOKEN=$SERVICE statuswire exec c1 --flush-timeout 50ms`: "does not reply",
	} {
		job := r.start(t, prefix+` -- head -c 20000000 /dev/zero | wc -c`)
		job.want(t, 0, "20000000\n", warning)
		if job.err.Count("swk_") > 0 {
			t.Error("a warning has the token")
		}
	}
	wantContains(t, "result", string(r.awaitRun(t, "no-output", status.RunCompleted).Result), `"output_incomplete":true`)
}

func TestShellExecRepeatsID(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `$EXEC --id job -- sh -c 'echo first; exit 1'`).want(t, 1, "first\n", "")
	replaced := r.start(t, `$EXEC --id job -- head -1`)
	r.awaitRun(t, "job", status.RunRunning)
	r.start(t, `$EXEC --id job -- sh -c 'echo third; statuswire publish c1 progress half'`).want(t, 0, "third\n", "")
	replaced.send(t, "second\n")
	replaced.want(t, 0, "second\n", "not reported")
	r.start(t, `$EXEC --id job -- echo fourth`).want(t, 0, "fourth\n", "already completed")
	r.wantOutput(t, "job", status.RunCompleted, "third\n")
	wantContains(t, "progress", string(r.awaitRun(t, "job", status.RunCompleted).Progress), `"half"`, `"attempt":3`)
}

func TestShellExecOnTerminal(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	for name, line := range map[string]string{
		"alone":       `%s`,
		"in pipeline": `%s | cat`,
		"in script":   `bash -c '"$@"; echo not-$((1))-aborted' - %s`,
		"nested":      `$EXEC -- %s`,
	} {
		t.Run(name, func(t *testing.T) {
			shell := r.startTerminal(t)
			defer func() {
				if shell.out.Count("not-1-aborted") > 0 {
					t.Error("Ctrl-C has not aborted the script")
				}
			}()
			for _, step := range [][2]string{
				{fmt.Sprintf(line, `$EXEC -- sed -u s/^/got-/`) + "\none\n", "got-one"},
				{"\x1a", "Stopped"},
				{"fg\ntwo\n", "got-two"},
				{"\x03", "code=130>"},
			} {
				shell.send(t, step[0])
				awaitPrinted(t, &shell.out, step[1])
			}
		})
	}
}
