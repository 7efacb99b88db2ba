//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// rubyRig runs the job worker of use-http.md.
type rubyRig struct {
	*shellRig
	library string
}

func newRubyRig(t *testing.T, flags ...string) rubyRig {
	r := rubyRig{newShellRig(t, flags...), filepath.Join(t.TempDir(), "job.rb")}
	for _, s := range docstest.ReadSnippets(t, "../../docs/how-to/use-http.md") {
		if s.Directive == "file: job.rb" {
			testkit.Must(t, os.WriteFile(r.library, []byte(s.Text), 0o600))
		}
	}
	return r
}

// deliver starts a worker, which prints the job's result. The work can call pause, which waits for
// a line of input.
func (r rubyRig) deliver(t *testing.T, id string, timeoutSeconds int, retryIn, work string) *shellJob {
	t.Helper()
	worker := r.start(t, fmt.Sprintf(`STATUSWIRE_URL=$URL STATUSWIRE_TOKEN=$(cat data/keys/service.token) exec ruby -r %s -e '
		def pause = (warn "paused"; gets)
		def sleep(seconds) = (warn "sleeping" if Thread.current == Thread.main; super)
		p Job.new("c1", %q, timeout: %d).run(retry_in: %s) { |job| %s }'`, r.library, id, timeoutSeconds, retryIn, work))
	if strings.Contains(work, "pause") {
		awaitPrinted(t, &worker.err, "paused")
	}
	return worker
}

// stall suspends a worker until its run has timed out.
func (r rubyRig) stall(t *testing.T, worker *shellJob, id string) (resume func()) {
	t.Helper()
	testkit.Must(t, worker.cmd.Process.Signal(syscall.SIGSTOP))
	r.awaitRun(t, id, status.RunTimedOut)
	return func() { testkit.Must(t, worker.cmd.Process.Signal(syscall.SIGCONT)) }
}

func (r rubyRig) wantText(t *testing.T, id, want string) {
	t.Helper()
	if got := r.awaitRun(t, id, status.RunCompleted).Parts["answer"]; got != want {
		t.Errorf("the text is %q, want %q", got, want)
	}
}

const (
	rubyPausingWork = `job.write("a"); pause; job.write("b"); job.commit { p :committed }; 1`
	rubyCommitted   = ":committed\n1\n"
)

func TestHTTPGuideWorkerFollowsJobRules(t *testing.T) {
	t.Parallel()
	r := newRubyRig(t)
	cancelled := func(timeoutSeconds int, work string) func(*testing.T, string) {
		return func(t *testing.T, id string) {
			worker := r.deliver(t, id, timeoutSeconds, `"1s"`, "pause; "+work)
			r.cancel(t, id)
			worker.send(t, "\n")
			worker.want(t, 0, "nil\n", "paused")
			r.awaitRun(t, id, status.RunCancelled)
			r.deliver(t, id, 600, "nil", "p :again").want(t, 0, "nil\n", "")
		}
	}
	deleted := func(work, want string) func(*testing.T, string) {
		return func(t *testing.T, id string) {
			worker := r.deliver(t, id, 600, `"1s"`, work)
			r.run(t, "run", "delete", "c1", id)
			worker.send(t, "\n")
			worker.want(t, 0, want, "paused")
			r.deliver(t, id, 600, "nil", "p :again").want(t, 0, "nil\n", "")
		}
	}
	for id, test := range map[string]func(t *testing.T, id string){
		"deleted-at-write":    deleted(`pause; job.write("a"); p :continued`, "nil\n"),
		"deleted-at-commit":   deleted(`pause; job.commit { p :committed }`, "nil\n"),
		"deleted-in-commit":   deleted(`job.commit { pause; job.write("a"); 1 }`, "1\n"),
		"cancel-at-write":     cancelled(600, `job.write("a"); p :continued`),
		"cancel-at-commit":    cancelled(600, `job.commit { p :committed }`),
		"cancel-at-heartbeat": cancelled(1, `loop { job.check; sleep 0.05 }`),
		"cancel-before-error": cancelled(600, `raise "boom"`),
		"duplicate": func(t *testing.T, id string) {
			first := r.deliver(t, id, 600, "nil", rubyPausingWork)
			second := r.deliver(t, id, 600, "nil", "p :again")
			awaitPrinted(t, &second.err, "sleeping")
			first.send(t, "\n")
			first.want(t, 0, rubyCommitted, "paused")
			second.want(t, 0, "1\n", "sleeping")
		},
		"retry": func(t *testing.T, id string) {
			r.deliver(t, id, 600, `"60s"`, `job.write("x"); raise "boom"`).want(t, 1, "", "boom")
			for _, field := range []string{`"queued":true`, `"error":"boom"`, `"retry_at"`} {
				r.wantRunReply(t, "", "GET runs/"+id, "", field)
			}
			r.deliver(t, id, 600, "nil", `raise "boom"`).want(t, 1, "", "boom")
			r.awaitRun(t, id, status.RunFailed)
		},
		"shutdown": func(t *testing.T, id string) {
			worker := r.deliver(t, id, 600, "nil", rubyPausingWork)
			testkit.Must(t, worker.cmd.Process.Signal(syscall.SIGTERM))
			worker.wait(t, -1)
			r.wantRunReply(t, "", "GET runs/"+id, "", `"queued":true`)
			r.deliver(t, id, 600, "nil", `job.write("a"); job.write("b")`).wait(t, 0)
			r.wantText(t, id, "ab")
		},
		"stall": func(t *testing.T, id string) {
			worker := r.deliver(t, id, 1, "nil", rubyPausingWork)
			r.stall(t, worker, id)()
			r.awaitRun(t, id, status.RunRunning) // by a heartbeat
			resume := r.stall(t, worker, id)
			worker.send(t, "\n")
			resume()
			worker.want(t, 0, rubyCommitted, "paused")
			r.wantText(t, id, "ab")
		},
		"replaced": func(t *testing.T, id string) {
			first := r.deliver(t, id, 1, "nil", rubyPausingWork)
			resume := r.stall(t, first, id)
			second := r.deliver(t, id, 600, "nil", rubyPausingWork)
			resume()
			first.send(t, "\n")
			first.want(t, 1, "", "has replaced attempt 1")
			second.send(t, "\n")
			second.want(t, 0, rubyCommitted, "paused")
			r.wantText(t, id, "ab")
		},
	} {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			test(t, id)
		})
	}
}

func TestHTTPGuideWorkerSurvivesCrashAndRestore(t *testing.T) {
	t.Parallel()
	flags := withFreeListeners(t, []string{"--http", freeAddress(t)})
	r := newRubyRig(t, flags...)
	worker := r.deliver(t, "crash", 600, "nil", rubyPausingWork)
	r.Kill()
	worker.send(t, "\n")
	awaitPrinted(t, &worker.err, "sleeping")
	r.statuswire = startStatuswireIn(t, r.DataDir, flags...)
	worker.want(t, 0, rubyCommitted, "paused")
	r.wantText(t, "crash", "ab")

	worker = r.deliver(t, "restore", 600, "nil", rubyPausingWork)
	backup := filepath.Join(t.TempDir(), "backup")
	r.run(t, "backup", backup)
	r.run(t, "restore", backup, "--replace")
	worker.send(t, "\n")
	worker.want(t, 0, rubyCommitted, "paused")
	r.wantText(t, "restore", "[… text is missing]\nb")
}
