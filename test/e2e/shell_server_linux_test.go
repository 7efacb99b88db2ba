//go:build e2e

package e2e

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestShellCommandsSurviveRestartOnAnotherPort(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	proxy := r.startProxy(t)
	tails := r.startTails(t, "http://"+proxy.Address(), "")
	gate := r.start(t, `$EXEC --id gate -- sh -c 'echo plan; statuswire ask Go? --id q'`)
	awaitPrintedByAll(t, tails, "Go?")
	lines := r.start(t, `statuswire publish c1 info`)
	lines.send(t, "A\n")
	awaitPrintedByAll(t, tails, " A\n")

	proxy.SetTarget()
	r.Kill()
	lines.send(t, "B\n")
	awaitPrinted(t, &lines.err, "retrying")
	late := r.start(t, `$EXEC --id late -- sh -c 'echo early; cat'`)
	awaitPrinted(t, &late.out, "early")
	awaitPrinted(t, &late.err, "retrying")

	r.statuswire = startStatuswireIn(t, r.DataDir)
	r.wantRunReply(t, r.alice, "POST runs/gate/questions/q/answer", `{"value":"fine"}`, "answered")
	lines.stdin.Close()
	late.stdin.Close()
	for _, job := range []*shellJob{gate, lines, late} {
		job.wait(t, 0)
	}
	r.wantOutput(t, "gate", status.RunCompleted, "plan\nfine\n")
	r.wantOutput(t, "late", status.RunCompleted, "early\n")
	r.run(t, "publish", "c1", "info", "the end")
	proxy.SetTarget(r.address())
	awaitPrintedByAll(t, tails, "the end")
	for _, tail := range tails {
		for _, text := range []string{" A\n", " B\n", "] plan", "] fine", "] early", "Go?"} {
			if n := tail.out.Count(text); n != 1 {
				t.Errorf("%q was printed %d times", text, n)
			}
		}
	}
}

func TestShellCommandsStoreOnceWhenRepliesAreLost(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	target, err := url.Parse(r.HTTP)
	testkit.Must(t, err)
	var seen sync.Map
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.ModifyResponse = func(res *http.Response) error {
		if _, isRetry := seen.LoadOrStore(res.Request.URL.Path+res.Request.Header.Get("Idempotency-Key"), true); !isRetry {
			return errors.New("lost")
		}
		return nil
	}
	front := httptest.NewServer(http.StripPrefix("/sub/path", proxy))
	defer front.Close()
	r.start(t, `export STATUSWIRE_URL=`+front.URL+`/sub/path/ STATUSWIRE_TOKEN=$SERVICE$'\r\n' STATUSWIRE_DATA=unused
		seq 3 | statuswire publish c1 info && $EXEC --id r -- echo once`).want(t, 0, "once\n", "502")
	r.wantOutput(t, "r", status.RunCompleted, "once\n")
	if got := r.texts(t, "info") + r.texts(t, "workflow"); got != "1\n2\n3\nRun started\nRun completed\n" {
		t.Errorf("stored %q", got)
	}
}

func TestShellCommandsWithTLSAndOwnIssuer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	cert, key := ca.Write(t, dir, "127.0.0.1")
	s := launch(t, t.TempDir(), "--config", writeConfig(t, `tls { cert_file: "`+cert+`", key_file: "`+key+`" }
		token { secret: "Zk3vQ8rT1mXc7LpW5yHn2BdJ9sGa4UeF" }`))
	s.CA = ca.File
	r := &shellRig{statuswire: s.mustBeReady(t)}
	r.run(t, "conversation", "create", "c1", "--owner", "alice")
	const remote = `STATUSWIRE_URL=$URL STATUSWIRE_TOKEN=$SERVICE `
	r.start(t, remote+`statuswire publish c1 info untrusted`).want(t, 1, "", "--ca-file")
	r.start(t, remote+`statuswire publish c1 info local --data data`).want(t, 0, "", "")
	r.start(t, remote+`STATUSWIRE_CA_FILE=`+ca.File+` statuswire publish c1 info remote`).want(t, 0, "", "")
	r.start(t, `cp `+ca.File+` ca; `+remote+`$EXEC --ca-file ca -- sh -c 'cd /; statuswire publish c1 info nested'`).want(t, 0, "", "")
	if got := r.texts(t, "info"); got != "local\nremote\nnested\n" {
		t.Errorf("stored %q", got)
	}
}
