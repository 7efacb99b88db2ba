//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// emptyJobs does a job without work for each id. call is "job", or "run" for a start and an end.
type emptyJobs func(t *testing.T, url, token, call string, ids []string)

// TestEmptyJobNeedsNoMoreRequestsThanRun is also `make bench-job`.
func TestEmptyJobNeedsNoMoreRequestsThanRun(t *testing.T) {
	t.Parallel()
	needClient(t)
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	for _, library := range []struct {
		name string
		do   emptyJobs
	}{
		{"go", emptyGoJobs},
		{"npm", emptyJobsOf("node", "../workers/empty.mjs")},
		{"python", emptyJobsOf(docstest.Python(), "-B", "../workers/empty.py", "--sync")},
		{"python-async", emptyJobsOf(docstest.Python(), "-B", "../workers/empty.py", "--async")},
	} {
		job, run := requestsPerJob(t, s, library.name, "job", library.do), requestsPerJob(t, s, library.name, "run", library.do)
		t.Logf("%-12s %.2f requests with the job call, %.2f with a run, ratio %.2f", library.name, job, run, job/run)
		if job > 1.2*run {
			t.Errorf("%s: the ratio exceeds 1.2", library.name)
		}
	}
}

func requestsPerJob(t *testing.T, s *statuswire, library, call string, do emptyJobs) float64 {
	token, err := keys.ReadToken(keys.Dir(s.DataDir), "service")
	testkit.Must(t, err)
	target, err := url.Parse(s.HTTP)
	testkit.Must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0) // workers abort their watches
	var requests atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	ids := make([]string, 50)
	for i := range ids {
		ids[i] = fmt.Sprint(library, "-", call, "-", i)
	}
	do(t, proxy.URL, token, call, ids)
	for _, id := range ids {
		s.wantRunReply(t, token, "GET runs/"+id, "", `"state":"completed"`)
	}
	return float64(requests.Load()) / float64(len(ids))
}

func emptyJobsOf(program string, args ...string) emptyJobs {
	return func(t *testing.T, url, token, call string, ids []string) {
		cmd := exec.CommandContext(t.Context(), program, slices.Concat(args, []string{call}, ids)...)
		cmd.Env = append(os.Environ(), "STATUSWIRE_URL="+url, "STATUSWIRE_TOKEN="+token, "PYTHONPATH=../../python/src")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
}

func emptyGoJobs(t *testing.T, url, token, call string, ids []string) {
	publisher, err := broadcaster.Connect(url, token)
	testkit.Must(t, err)
	for _, id := range ids {
		if call == "job" {
			testkit.Must(t, publisher.Job(t.Context(), "c1", id, func(context.Context, *broadcaster.Job) (any, error) { return nil, nil }))
			continue
		}
		run, err := publisher.StartRun(t.Context(), "c1", id, broadcaster.RunOptions{Attempt: status.NextAttempt})
		testkit.Must(t, err)
		testkit.Must(t, run.End(t.Context(), nil, nil))
	}
}
