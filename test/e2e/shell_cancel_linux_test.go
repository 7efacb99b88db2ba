//go:build e2e

package e2e

import (
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// deployScript deploys once it has read a line from the named pipe gate. `gone` then lets it, and
// returns when no process holds descriptor 3.
const deployScript = `mkfifo gate held; exec 4<>gate; cat held & holder=$!; exec 3>held
	echo 'echo up; read -r line <gate; touch deployed' >deploy.sh
	gone() { echo >&4; exec 3>&-; wait $holder; }
	`

func TestShellCancelReachesEveryDescendant(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	for id, command := range map[string]string{
		"group":         `--grace 1h -- sh -c 'timeout 600 sh deploy.sh; echo ok'`,
		"session":       `--grace 1h -- sh -c 'setsid -w sh deploy.sh; echo ok'`,
		"job-control":   `--grace 1h -- bash -c 'set -m; sh deploy.sh & wait'`,
		"double-fork":   `--grace 1h -- sh -c 'env -i setsid -f sh deploy.sh; sleep 999'`,
		"stubborn":      `--grace 100ms -- sh -c 'trap "" TERM; setsid -f sh deploy.sh; sleep 999'`,
		"born-in-grace": `--grace 500ms -- sh -c 'trap "setsid -f sh deploy.sh >/dev/null; exit 143" TERM; sleep 999 & echo up; wait'`,
		"hopping":       `--grace 100ms -- python3 -c $'import os,signal\nsignal.signal(15,signal.SIG_IGN); print("up",flush=True)\nif os.fork(): signal.pause()\nfor _ in range(5000):\n os.setsid(); os.system("sleep 0.01")\n if os.fork(): os._exit(0)\nopen("deployed","w")'`,
	} {
		t.Run(id, func(t *testing.T) {
			job := r.start(t, deployScript+`$EXEC --id `+id+` `+command+`; gone`)
			awaitPrinted(t, &job.out, "up")
			r.awaitRun(t, id, status.RunRunning)
			r.cancel(t, id)
			job.wait(t, 0).wantFile(t, "deployed", false)
			if run := r.awaitRun(t, id, status.RunCancelled); run.Error != nil {
				t.Errorf("the error is %s", run.Error)
			}
		})
	}
}

func TestShellDeletionStopsTheCommand(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, deployScript+`$EXEC --id r --not-cancelable -- sh deploy.sh; code=$?; gone; exit $code`)
	r.awaitRun(t, "r", status.RunRunning)
	r.run(t, "run", "delete", "c1", "r")
	job.wait(t, 143).wantFile(t, "deployed", false)
	r.start(t, `$EXEC --id r -- echo again`).want(t, 143, "", "was deleted")

	r.start(t, `$EXEC --id committed -- bash -ec 'statuswire point-of-no-return; statuswire run delete c1 committed >/dev/null
		$EXEC --parent committed -- echo step; statuswire point-of-no-return; echo end'`).want(t, 0, "step\nend\n", "was deleted")

	r.start(t, `$EXEC --grace 1h -- bash -c 'trap "" TERM; statuswire conversation delete c1; statuswire conversation create c1 --owner alice
		statuswire point-of-no-return || statuswire publish c1 info late || exit 3'`).wait(t, 3)
}

// A shell leaves its children to the program that replaces it, which then also adopts their orphans.
func TestShellCancelSparesOtherChildren(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, deployScript+`mkfifo fork other; exec 5<>other
		( exec 3>&-; sh -c 'read -r line <other; touch child' &
		  sh -c 'read -r line <fork; sh -c "read -r line <other; touch orphan" &' &
		  exec $EXEC --id r -- sh -c 'echo >fork; setsid -f sh deploy.sh 3>held; sleep 999' )
		gone; printf '\n\n' >&5; until [ -e child -a -e orphan ]; do sleep 0.05; done`)
	awaitPrinted(t, &job.out, "up")
	r.awaitRun(t, "r", status.RunRunning)
	r.cancel(t, "r")
	job.wait(t, 0).wantFile(t, "deployed", false)
	r.awaitRun(t, "r", status.RunCancelled)
}

// strace makes kill fail, as it does for another user's process.
func TestShellRunSaysWhatCannotBeStopped(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	const powerless = `strace -f -qq -o /dev/null -b execve -e trace=kill -e inject=kill:error=EPERM $EXEC --grace 10ms `
	job := r.start(t, deployScript+powerless+`--id child -- sh -c 'sh deploy.sh & head -1; exit 1' 2>&1; gone`)
	awaitPrinted(t, &job.out, "up")
	r.awaitRun(t, "child", status.RunRunning)
	r.cancel(t, "child")
	awaitPrinted(t, &job.out, "the command goes on: cannot stop process")
	r.wantRunReply(t, "", "GET runs/child", "", `"state":"running"`)
	job.send(t, "the command exits, but not its child\n")
	job.wait(t, 0).wantFile(t, "deployed", true)
	run := r.awaitRun(t, "child", status.RunFailed)
	wantContains(t, "error", string(run.Error), "the command goes on: cannot stop process")
	wantContains(t, "output", run.Parts["output"], "[the command goes on: cannot stop process")
}

func TestShellExecReportsHowCancelledCommandEnded(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	for _, tt := range []struct {
		id, command string
		code        int
		state       status.RunState
		reason      string
	}{
		{"handles-it", `node -e 'process.on("SIGTERM", () => process.exit(0)); console.log("up"); setInterval(() => {}, 1000)'`, 0, status.RunCancelled, ""},
		{"waits-for-it", `python3 -c 'import signal as s; s.pthread_sigmask(s.SIG_BLOCK,[15]); print("up",flush=True); s.sigwait([15])'`, 0, status.RunCancelled, ""},
		{"ignores-it", `python3 -c 'import signal as s; s.signal(15,s.SIG_IGN); s.pthread_sigmask(s.SIG_BLOCK,[s.SIGCONT]); print("up",flush=True); s.sigwait([s.SIGCONT]); open("done","w")'`, 0, status.RunCompleted, ""},
		{"cleanup-fails", `sh -c 'trap "exit 3" TERM; sh -c "echo up; exec sleep 999" & wait; touch done'`, 3, status.RunCancelled, `"exit code 3"`},
		{"hides-it", `sh -c 'trap "exit 0" TERM; sh -c "echo up; exec sleep 999" & wait; touch done'`, 0, status.RunCancelled,
			`"the command exited with 0, but the cancel had killed some of its processes"`},
	} {
		job := r.start(t, `$EXEC --grace 1h --id `+tt.id+` -- `+tt.command)
		awaitPrinted(t, &job.out, "up")
		r.awaitRun(t, tt.id, status.RunRunning)
		r.cancel(t, tt.id)
		job.wait(t, tt.code).wantFile(t, "done", tt.state == status.RunCompleted)
		if got := string(r.awaitRun(t, tt.id, tt.state).Error); got != tt.reason {
			t.Errorf("%s: the error is %s, want %s", tt.id, got, tt.reason)
		}
	}
}

// The command shares a CPU with busy loops that it cannot preempt, so it is slow to act on a signal.
// Inside sigwait, its signal mask is empty.
func TestShellSlowCommandThatAwaitsSignalIsNotReportedKilled(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `cpu=$(python3 -c 'import os; print(min(os.sched_getaffinity(0)))')
		$EXEC --grace 1h --id r -- taskset -c $cpu chrt --batch 0 python3 -c 'import os, signal as s; s.pthread_sigmask(s.SIG_BLOCK,[15]); print(os.getpid(),file=open("pid","w"),flush=True); s.sigwait([15])' &
		exec=$!
		until [ -s pid ] && grep -q '^SigBlk:\s0*$' /proc/$(cat pid)/status; do sleep 0.05; done
		for _ in 1 2 3 4; do taskset -c $cpu sh -c 'while :; do :; done' & loops+=" $!"; done
		trap "kill $loops" EXIT
		echo up
		wait $exec`)
	awaitPrinted(t, &job.out, "up")
	r.awaitRun(t, "r", status.RunRunning)
	r.cancel(t, "r")
	job.wait(t, 0)
	if run := r.awaitRun(t, "r", status.RunCancelled); run.Error != nil {
		t.Errorf("the error is %s", run.Error)
	}
}

// The inner command gets the outer exec's SIGTERM, maybe before its own exec knows of a cancel.
func TestShellCancelOfEnclosingRunIsNoCompletion(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	for id, flags := range map[string]string{"step": "--parent outer-step", "nested": ""} {
		job := r.start(t, `$EXEC --grace 1h --id outer-`+id+` -- $EXEC --grace 1h --id `+id+` `+flags+` -- sh -c 'trap "exit 0" TERM; echo up; read -r line'`)
		awaitPrinted(t, &job.out, "up")
		r.awaitRun(t, id, status.RunRunning)
		r.awaitRun(t, "outer-"+id, status.RunRunning)
		r.cancel(t, "outer-"+id)
		job.wait(t, 0)
		for _, run := range []string{id, "outer-" + id} {
			r.wantRunReply(t, "", "GET runs/"+run, "", `"state":"cancelled"`)
		}
	}
}

// The command has exited, but exec still waits for the reader of its output.
func TestShellCommandThatFinishedBeforeCancelIsCompleted(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `mkfifo gate; $EXEC --id r -- sh -c 'echo $$ >pid; exec head -c 100000 /dev/zero' | { read -r line <gate; wc -c; } &
		until [ -s pid ] && [ ! -e /proc/$(cat pid) ]; do sleep 0.05; done; echo exited; read -r line; echo >gate; wait $!`)
	awaitPrinted(t, &job.out, "exited")
	r.awaitRun(t, "r", status.RunRunning)
	r.cancel(t, "r")
	job.send(t, "read\n")
	job.want(t, 0, "exited\n100000\n", "")
	r.awaitRun(t, "r", status.RunCompleted)
}

func TestShellCommandGoesOnAfterFailedEndUntilCancel(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, deployScript+`$EXEC --id r -- sh -c 'head -1; timeout 600 sh deploy.sh'; gone`)
	r.awaitRun(t, "r", status.RunRunning)
	r.start(t, `statuswire run end c1 r --state failed`).want(t, 0, "ended run r as failed\n", "its command goes on")
	awaitPrinted(t, &job.err, "not reported")
	job.send(t, "alive\n")
	awaitPrinted(t, &job.out, "up")
	r.cancel(t, "r")
	job.wait(t, 0).wantFile(t, "deployed", false)
	r.awaitRun(t, "r", status.RunCancelled)
}

func TestShellKilledExecTakesOtherGroupsAlong(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, deployScript+`$EXEC -- sh -c '(timeout 600 sh deploy.sh &); setsid -w sh deploy.sh' & exec=$!
		exec 3>&-; read -r line; kill -9 $exec; wait $holder; gone`)
	testkit.Eventually(t, "both deployments are up", func() bool { return job.out.String() == "up\nup\n" })
	job.send(t, "kill\n")
	job.wait(t, 0).wantFile(t, "deployed", false)
}
