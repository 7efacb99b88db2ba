//go:build e2e

package e2e

import (
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestShellAskPrintsOnlyTheAnswer(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `STATUSWIRE_URL=unused $EXEC --data data --id gate -- sh -c '
		cd /; echo plan; echo "<$(statuswire ask Deploy? --id q --option "yes, now" --option no)>"'`)
	r.wantOutput(t, "gate", status.RunWaiting, "plan\n")
	r.wantRunReply(t, r.alice, "POST runs/gate/questions/q/answer", `{"value":"yes, now"}`, "answered")
	job.want(t, 0, "plan\n<yes, now>\n", "statuswire: question q: Deploy? [yes, now/no]\n")
	r.start(t, `statuswire tail c1 --no-follow | sed 's/^..:..:.. workflow //'`).want(t, 0, `[gate] Run started: sh
[gate/output] plan
[gate] Question q: Deploy? [yes, now/no]
[gate] Question answered by alice: yes, now
[gate/output] <yes, now>
[gate] Run completed
`, "")
}

func TestShellAskReportsCancelIfSignalComesFirst(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	for signal, want := range map[string]string{"STOP": "exit 1\n", "TERM": "exit 143\n"} {
		job := r.start(t, `$EXEC --id `+signal+` --grace 1h -- sh -c 'statuswire ask Go? & trap "" TERM; read -r line; kill -`+signal+` $!; echo sent; wait $!; echo exit $?'`)
		r.awaitRun(t, signal, status.RunWaiting)
		job.send(t, "\n")
		awaitPrinted(t, &job.out, "sent")
		if signal == "STOP" { // exec continues it after the SIGTERM
			r.wantRunReply(t, r.alice, "POST runs/STOP/cancel", "", "cancel_requested")
		}
		job.want(t, 0, "sent\n"+want, "question")
	}
}

func TestShellAskFailsClosed(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `statuswire ask Go?`).want(t, 2, "", "statuswire exec")
	r.start(t, `$EXEC -- statuswire ask Go? --timeout 100ms`).want(t, 1, "", "expired")
	r.start(t, `statuswire exec c2 -- statuswire ask Go?`).want(t, 1, "", "cannot ask: unknown conversation")
	r.start(t, `$EXEC -- sh -c 'STATUSWIRE_EXEC=x$STATUSWIRE_EXEC statuswire ask Go?'`).want(t, 1, "", "cannot ask")

	job := r.start(t, `$EXEC --id cancel --grace 1h -- sh -c 'trap : TERM; setsid statuswire ask Go?; exit $?'`)
	r.awaitRun(t, "cancel", status.RunWaiting)
	r.wantRunReply(t, r.alice, "POST runs/cancel/cancel", "", "cancel_requested")
	job.want(t, 1, "", "cancelled")
	r.awaitRun(t, "cancel", status.RunCancelled)

	job = r.start(t, `$EXEC --id replaced -- statuswire ask Go? --id q`)
	r.awaitRun(t, "replaced", status.RunWaiting)
	r.wantRunReply(t, "", "PUT runs/replaced", `{"attempt":2,"resume":true}`, "waiting")
	r.wantRunReply(t, r.alice, "POST runs/replaced/questions/q/answer", `{"value":"yes"}`, "answered")
	job.want(t, 1, "", "no answer: attempt 2")
}
