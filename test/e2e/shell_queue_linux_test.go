//go:build e2e

package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestShellQueuesJobWithSteps(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, `set -e; rm data; export STATUSWIRE_URL=$URL STATUSWIRE_TOKEN=$SERVICE
		statuswire queue c1 --id job --title Import
		statuswire queue c1 --id rows --parent job --title Rows
		read -r line
		$EXEC --id rows -- touch rows
		$EXEC --id rows -- touch again
		$EXEC --id index --parent job -- touch index
		statuswire end c1 job --result '{"rows":3}'`)
	awaitPrinted(t, &job.out, "rows")
	if run := r.awaitRun(t, "job", status.RunRunning); !run.Queued || run.Children.Queued != 1 {
		t.Errorf("the job is %+v", run)
	}
	job.send(t, "go\n")
	job.want(t, 0, "job\nrows\n", `the command is skipped: run "rows" is already completed`)
	for file, want := range map[string]bool{"rows": true, "again": false, "index": true} {
		job.wantFile(t, file, want)
	}
	if run := r.awaitRun(t, "job", status.RunCompleted); string(run.Result) != `{"rows":3}` || run.Children.Completed != 2 {
		t.Errorf("the job is %+v", run)
	}
	wantContains(t, "tail", r.run(t, "tail", "c1", "--no-follow"), "[job] Run queued: Import", "[rows] Run updated: Rows", "[index] Run started (step of job): touch")

	held := r.start(t, `$EXEC --id held -- head -1`)
	r.awaitRun(t, "held", status.RunRunning)
	r.start(t, `statuswire end c1 held --state cancelled`).want(t, 1, "", "is not queued")
	held.send(t, "\n")
	held.wait(t, 0)
}

func TestShellExecSkipsCancelledWork(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `statuswire queue c1 --id job`).wait(t, 0)
	r.cancel(t, "job")
	r.start(t, `$EXEC --id plain -- true`).wait(t, 0)
	r.start(t, `$EXEC --id failed -- false`).wait(t, 1)
	r.cancel(t, "failed")
	r.wantRunReply(t, "", "PUT runs/open", "", "running")
	r.cancel(t, "open")
	for flags, want := range map[string]struct {
		code   int
		stderr string
	}{
		`--id job`:                {143, `run "job" was cancelled`},
		`--id failed`:             {143, `run "failed" was cancelled`},
		`--id open`:               {143, `run "open" was cancelled`},
		`--parent job`:            {143, "was cancelled"},
		`--parent none`:           {1, "cannot claim its run"},
		`--id plain --claim`:      {0, "already completed"},
		`--claim --ca-file /none`: {1, "cannot claim its run"},
	} {
		job := r.start(t, `$EXEC `+flags+` -- touch ran`)
		job.want(t, want.code, "", want.stderr)
		job.wantFile(t, "ran", false)
	}
}

func TestShellExecReportsRepeatOfCompletedRun(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `$EXEC --id r --controller alice -- echo first`).wait(t, 0)
	job := r.start(t, `$EXEC --id r -- sh -c 'echo $STATUSWIRE_RUN; exit 3'`).wait(t, 3)
	id := strings.TrimSpace(job.out.String())
	wantContains(t, "stderr", job.err.String(), `run "r" is already completed: the command is reported as run "`+id+`"`)
	r.wantOutput(t, id, status.RunFailed, id+"\n")
	r.wantRunReply(t, "", "GET runs/"+id, "", `"controllers":["alice"]`)
	r.wantOutput(t, "r", status.RunCompleted, "first\n")
}

func TestShellExecStopsCommandWhenCancelIsFoundLate(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `$EXEC --id r -- false`).wait(t, 1)
	r.cancel(t, "r")
	target, err := url.Parse(r.HTTP)
	testkit.Must(t, err)
	proxy, up := httputil.NewSingleHostReverseProxy(target), make(chan struct{})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		select {
		case <-up:
			proxy.ServeHTTP(w, request)
		default:
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	defer front.Close()
	job := r.start(t, `STATUSWIRE_URL=`+front.URL+` STATUSWIRE_TOKEN=$SERVICE $EXEC --id r -- sh -c 'echo began; read -r line'`)
	awaitPrinted(t, &job.out, "began")
	close(up)
	_, id, found := strings.Cut(job.wait(t, 143).err.String(), `run "r" is already cancelled: the command is reported as run "`)
	if !found {
		t.Fatal("no run reports the command")
	}
	r.wantOutput(t, strings.TrimSuffix(id, "\"\n"), status.RunCancelled, "began\n")
}

func TestShellNestedExecIsStep(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	job := r.start(t, deployScript+`$EXEC --grace 1h --id job -- sh -c '$EXEC --id step --parent $STATUSWIRE_RUN -- timeout 600 sh deploy.sh'; gone`)
	awaitPrinted(t, &job.out, "up")
	r.cancel(t, "job")
	job.wait(t, 0).wantFile(t, "deployed", false)
	if run := r.awaitRun(t, "job", status.RunCancelled); run.Children == nil || run.Children.Cancelled != 1 {
		t.Errorf("the steps are %+v", run.Children)
	}
}

// The step has another parent, so the cancel never reaches it through the server.
func TestShellStepIsCancelledIfSignalComesFirst(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.wantRunReply(t, "", "PUT runs/other", `{"queued":true}`, "running")
	job := r.start(t, `$EXEC --grace 1h --id job -- sh -c '$EXEC --id step --parent other -- sh -c "echo up; exec sleep 600"'`)
	awaitPrinted(t, &job.out, "up")
	r.cancel(t, "job")
	r.awaitRun(t, "step", status.RunCancelled)
}

func TestShellPointOfNoReturn(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `statuswire point-of-no-return`).want(t, 2, "", "statuswire exec")
	job := r.start(t, `statuswire exec c2 -- sh -c 'statuswire point-of-no-return && touch committed'`)
	job.want(t, 1, "", "not passed")
	job.wantFile(t, "committed", false)

	// A cancel of the outer run would stop the inner command too.
	job = r.start(t, userCall+`$EXEC --id outer -- $EXEC --id inner -- bash -c '
		statuswire point-of-no-return && user inner/cancel && user outer/cancel && touch committed' | grep -c 20303`)
	job.want(t, 0, "2\n", "")
	job.wantFile(t, "committed", true)
	r.awaitRun(t, "inner", status.RunCompleted)

	job = r.start(t, userCall+`$EXEC --id late --grace 1h -- bash -c '
		trap "" TERM; read -r line; user late/cancel; until statuswire point-of-no-return; do [ $? = 1 ] && exit 0; done; touch committed'`)
	r.awaitRun(t, "late", status.RunRunning)
	job.send(t, "\n")
	job.wait(t, 0).wantFile(t, "committed", false)
	wantContains(t, "stderr", job.err.String(), "the run was cancelled")
	r.awaitRun(t, "late", status.RunCancelled)

	r.start(t, `$EXEC --id again --claim -- sh -c 'statuswire point-of-no-return; exit 1'`).wait(t, 1)
	r.start(t, userCall+`$EXEC --id again --claim -- bash -c 'user again/cancel; exec sleep 600'`).wait(t, 143)
	r.awaitRun(t, "again", status.RunFailed)
}

func TestShellQuestionEndsWithItsAsker(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	refusesYes := func(id string) {
		t.Helper()
		r.start(t, userCall+`user `+id+`/questions/q/answer '{"value":"yes"}' | grep -c 20305`).want(t, 0, "1\n", "")
	}
	job := r.start(t, `exec $EXEC --id killed --timeout 2s -- sh -c 'statuswire ask Go? --id q && touch deployed'`)
	r.awaitRun(t, "killed", status.RunWaiting)
	_ = job.cmd.Process.Kill() // wait checks it
	job.wait(t, -1).wantFile(t, "deployed", false)
	r.awaitRun(t, "killed", status.RunTimedOut)
	refusesYes("killed")

	for _, signal := range []string{"TERM", "KILL"} {
		job = r.start(t, `$EXEC --id `+signal+` -- sh -c 'statuswire ask Go? --id q & read -r line; kill -`+signal+` $!; read -r line; statuswire ask Go? --id q'`)
		r.awaitRun(t, signal, status.RunWaiting)
		job.send(t, "kill\n")
		r.awaitRun(t, signal, status.RunRunning)
		refusesYes(signal)
		job.send(t, "ask again\n")
		r.awaitRun(t, signal, status.RunWaiting)
		r.wantRunReply(t, r.alice, "POST runs/"+signal+"/questions/q/answer", `{"value":"no"}`, "answered")
		job.want(t, 0, "no\n", "question q: Go? [any answer]")
	}
	wantContains(t, "tail", r.run(t, "tail", "c1", "--no-follow"), "[KILL] Question withdrawn: q")
}

func TestShellAskWithApprover(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.run(t, "conversation", "add", "c1", "--member", "bob")
	job := r.start(t, `$EXEC --id r --controller alice -- statuswire ask Go? --id q --approver bob`)
	r.awaitRun(t, "r", status.RunWaiting)
	r.start(t, userCall+`user r/questions/q/answer '{"value":"yes"}' | grep -c 20316`).want(t, 0, "1\n", "")
	r.wantRunReply(t, r.run(t, "token", "--user", "bob"), "POST runs/r/questions/q/answer", `{"value":"no"}`, "answered")
	job.want(t, 0, "no\n", "Go?")
}

func TestShellStartsNoCommandWhoseConditionFails(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.start(t, `statuswire queue c1 --id first --exclusive deploy --if-newest '' --metadata '{"token":"'$(echo $SERVICE)'"}'`).wait(t, 0)
	if run := r.awaitRun(t, "first", status.RunRunning); string(run.Metadata) != `{"token":"[hidden]"}` {
		t.Errorf("the metadata of queue is %s", run.Metadata)
	}
	for flags, stderr := range map[string]string{`--exclusive deploy`: "is open with the label", `--id none --if-exists`: "is not found"} {
		job := r.start(t, `$EXEC `+flags+` -- touch ran`)
		job.want(t, 1, "", stderr)
		job.wantFile(t, "ran", false)
	}
	r.start(t, `export DB_PASSWORD=correct-horse; $EXEC --id first --if-exists --metadata '{"login":"correct-horse"}' -- true`).wait(t, 0)
	if run := r.awaitRun(t, "first", status.RunCompleted); string(run.Metadata) != `{"login":"[hidden]"}` {
		t.Errorf("the metadata of exec is %s", run.Metadata)
	}
}
