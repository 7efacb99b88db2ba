//go:build e2e

package e2e

import (
	"regexp"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startTails follows c1 as the operator, and as a user at url.
func (r *shellRig) startTails(t *testing.T, url, flags string) []*shellJob {
	t.Helper()
	return []*shellJob{
		r.start(t, `exec statuswire tail c1 `+flags),
		r.start(t, `STATUSWIRE_URL=`+url+` STATUSWIRE_TOKEN=$ALICE exec statuswire tail c1 `+flags),
	}
}

func awaitPrintedByAll(t *testing.T, jobs []*shellJob, text string) {
	t.Helper()
	for _, job := range jobs {
		awaitPrinted(t, &job.out, text)
	}
}

func TestShellTailJoinsRunInProgress(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	delta := func(fields string) {
		r.wantRunReply(t, "", "POST statuses", `{"category":"engine","run":"r","append":"a",`+fields+`}`, "seq")
	}
	r.wantRunReply(t, "", "PUT runs/r", `{"title":"T\u009b\u202e","replace":true}`, "running")
	delta(`"text":"before\n"`)
	r.wantRunReply(t, "", "PUT runs/r/questions/q", `{"text":"Go?"}`, "waiting")
	tails := r.startTails(t, r.HTTP, "--last 0")
	awaitPrintedByAll(t, tails, "Go?")
	delta(`"text":"Hel\u001b["`)
	delta(`"text":"31mlo\u0007"`)
	delta(`"text":"other","replace":true`)
	delta(`"text":"other text","replace":true`)
	r.wantRunReply(t, "", "PUT runs/r", `{"attempt":2,"title":"Again"}`, "running")
	delta(`"text":"new","attempt":2`)
	awaitPrintedByAll(t, tails, "new")
	const want = `[r] Run in progress: T\u009b\u202e
[r/a] before
[r] Question q: Go? [any answer]
[r/a] Hello\a
[r/a] (replaced)
[r/a] other text
[r] Run restarted as attempt 2: Again
[r/a] new
`
	for _, tail := range tails {
		testkit.Must(t, tail.cmd.Process.Signal(syscall.SIGTERM))
		if regexp.MustCompile(`..:..:.. workflow `).ReplaceAllString(tail.wait(t, 0).out.String(), "") != want {
			t.Errorf("want\n%s", want)
		}
	}
	for _, tail := range r.startTails(t, r.HTTP, "--json | head -1") {
		wantContains(t, "first status", tail.wait(t, 0).out.String(), `T\u009b\u202e`)
	}

	tails = r.startTails(t, r.HTTP, "")
	awaitPrintedByAll(t, tails, "new")
	r.run(t, "conversation", "delete", "c1")
	for _, tail := range tails {
		tail.wait(t, 1)
	}
}

// The quick start exports a worker's variables in the server's directory.
func TestShellCommandsAcceptWorkersVariables(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	const variables = `set -e; export STATUSWIRE_URL=$URL STATUSWIRE_TOKEN=$SERVICE
		echo 'allowed_origins: ["http://localhost:5173"]' > statuswire.conf; `
	r.start(t, variables+`statuswire publish c1 info hello; statuswire queue c1 --id job; statuswire end c1 job
		$EXEC -- statuswire point-of-no-return; statuswire health; statuswire check; statuswire run list
		statuswire conversation show c1; statuswire why --user alice --subject status.c1.info`).wait(t, 0)
	for _, command := range []string{
		`statuswire`,
		`$EXEC -- statuswire`,
		`STATUSWIRE_URL=${URL/127.0.0.1/localhost}/ statuswire`,
		`STATUSWIRE_TOKEN=$(statuswire key create ci --role service --bearer) statuswire`,
		`STATUSWIRE_TOKEN=$(statuswire token --user alice) statuswire`,
		`mv data moved; STATUSWIRE_DATA=moved statuswire`,
	} {
		wantContains(t, command, r.start(t, variables+command+` tail c1 --no-follow`).wait(t, 0).out.String(), "hello")
	}

	// The local conversation is not shown in place of another server's.
	other := newShellRig(t)
	for _, command := range []string{`STATUSWIRE_URL=` + other.HTTP + ` statuswire`, `rm data; statuswire`} {
		r.start(t, variables+command+` tail c1`).want(t, 1, "", "a member's token")
	}
}

func TestShellTailAppendsDeltasWithWorkersOwnFields(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.wantRunReply(t, "", "PUT runs/r", "", "running")
	for _, fields := range []string{`"a"`, `"b","replace":"true"`, `"c","replace":true`, `"d","replace":true,"attempt":3`} {
		r.wantRunReply(t, "", "POST statuses", `{"category":"engine","run":"r","append":"p","text":`+fields+`}`, "seq")
	}
	for _, tail := range r.startTails(t, r.HTTP, "--no-follow | tail -n +2") {
		tail.want(t, 0, "[r/p] abcd\n", "")
	}
}

func TestShellTailReportsGapsAndResets(t *testing.T) {
	t.Parallel()
	config := writeConfig(t, "retention { max_per_subject: 2 }")
	r := newShellRig(t, "--config", config)
	r.wantRunReply(t, "", "PUT runs/r", "", "running")
	for _, text := range []string{"a", "b", "c", "d"} {
		r.wantRunReply(t, "", "POST statuses", `{"category":"engine","run":"r","append":"p","text":"`+text+`"}`, "seq")
	}
	proxy := r.startProxy(t)
	tails := r.startTails(t, "http://"+proxy.Address(), "")
	awaitPrintedByAll(t, tails, "[r/p] abcd")

	proxy.SetTarget()
	testkit.Must(t, r.Stop())
	deleteStreamFiles(t, r.DataDir, "STATUS")
	r.statuswire = startStatuswireIn(t, r.DataDir, "--config", config)
	r.run(t, "publish", "c1", "engine", "after the reset")
	proxy.SetTarget(r.address())
	awaitPrintedByAll(t, tails, "after the reset")
	for _, tail := range tails {
		awaitPrinted(t, &tail.err, "data was reset")
		wantContains(t, "warnings", tail.err.String(), "may be missing")
		wantContains(t, "output", tail.out.String(), "[r/p] abcd\n")
	}
}

func TestShellTailPrintsBurstInOrder(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	r.run(t, "publish", "c1", "info", "0")
	tails := r.startTails(t, r.HTTP, `| sed -u 's/.* //'`)
	awaitPrintedByAll(t, tails, "0")
	burst := r.start(t, `seq 1200 | statuswire publish c1 info; seq 1201 2400 | statuswire publish c1 tool; seq 0 2400`).wait(t, 0)
	awaitPrintedByAll(t, tails, "2400\n")
	for _, tail := range tails {
		if tail.out.String() != burst.out.String() {
			t.Error("statuses are missing, repeated or out of order")
		}
	}
}
