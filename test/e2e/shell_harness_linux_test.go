package e2e

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// shellRig runs scripts beside a server that has the conversation c1.
type shellRig struct {
	*statuswire
	alice string // the owner's token
}

func newShellRig(t *testing.T, flags ...string) *shellRig {
	t.Helper()
	s := startStatuswire(t, flags...)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	return &shellRig{s, s.run(t, "token", "--user", "alice")}
}

// script returns a bash command in a directory where `data` is the server's. $EXEC is
// `statuswire exec c1` for a slow machine, and $SERVICE and $ALICE are tokens for $URL.
func (r *shellRig) script(t *testing.T, text string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("bash", "-o", "pipefail", "-c", text)
	cmd.Dir = t.TempDir()
	testkit.Must(t, os.Symlink(r.Bin, filepath.Join(cmd.Dir, "statuswire")))
	testkit.Must(t, os.Symlink(r.DataDir, filepath.Join(cmd.Dir, "data")))
	service, err := os.ReadFile(filepath.Join(r.DataDir, "keys", "service.token"))
	testkit.Must(t, err)
	cmd.Env = []string{"PATH=" + cmd.Dir + ":" + os.Getenv("PATH"), "EXEC=statuswire exec c1 --flush-timeout 2m",
		"URL=" + r.HTTP, "SERVICE=" + string(service), "ALICE=" + r.alice}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd
}

// shellJob is a running script.
type shellJob struct {
	cmd      *exec.Cmd
	stdin    io.WriteCloser
	out, err logtest.Log
	exited   chan struct{}
}

func (r *shellRig) start(t *testing.T, text string) *shellJob {
	t.Helper()
	j := &shellJob{cmd: r.script(t, text), exited: make(chan struct{})}
	j.cmd.Stdout, j.cmd.Stderr = &j.out, &j.err
	var err error
	j.stdin, err = j.cmd.StdinPipe()
	testkit.Must(t, err)
	testkit.Must(t, j.cmd.Start())
	go func() {
		_ = j.cmd.Wait() // wait checks the exit code
		close(j.exited)
	}()
	t.Cleanup(func() {
		select {
		case <-j.exited:
		default:
			docstest.KillProcessGroup(j.cmd)
		}
		if t.Failed() {
			t.Logf("%s\nstdout: %.2000s\nstderr: %.2000s", text, &j.out, &j.err)
		}
	})
	return j
}

// startTerminal starts an interactive bash on a terminal. The job's stdin is the terminal's master.
func (r *shellRig) startTerminal(t *testing.T) *shellJob {
	t.Helper()
	cmd := r.script(t, `TERM=xterm PS1='code=$?>' HISTFILE= exec bash --norc --noediting -o pipefail -i`)
	terminal, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 24, Cols: 200})
	testkit.Must(t, err)
	shell := &shellJob{cmd: cmd, stdin: terminal}
	go io.Copy(&shell.out, terminal)
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGHUP) // bash passes it on to its jobs
		terminal.Close()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("terminal:\n%s", &shell.out)
		}
	})
	return shell
}

// wantFile checks whether the script has created a file.
func (j *shellJob) wantFile(t *testing.T, name string, want bool) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(j.cmd.Dir, name)); (err == nil) != want {
		t.Errorf("file %s exists: %t, want %t", name, err == nil, want)
	}
}

func (r *shellRig) cancel(t *testing.T, id string) {
	t.Helper()
	r.wantRunReply(t, r.alice, "POST runs/"+id+"/cancel", "", `"cancel_requested":true`)
}

// userCall is a shell function that sends a POST as alice and prints the reply: user PATH [BODY].
const userCall = `user() { curl -s -X POST "$URL/v1/conversations/c1/runs/$1" -H "Authorization: Bearer $ALICE" -d "$2"; echo; }; export -f user; `

func (j *shellJob) send(t *testing.T, text string) {
	t.Helper()
	_, err := io.WriteString(j.stdin, text)
	testkit.Must(t, err)
}

// wait waits until the script has exited with the code, and no process holds its output.
func (j *shellJob) wait(t *testing.T, code int) *shellJob {
	t.Helper()
	select {
	case <-j.exited:
	case <-time.After(testkit.WaitLimit):
		t.Fatal("the script has not ended")
	}
	if got := j.cmd.ProcessState.ExitCode(); got != code {
		t.Fatalf("exit code %d, want %d", got, code)
	}
	return j
}

// want checks the whole standard output, and a part of standard error or that it is empty.
func (j *shellJob) want(t *testing.T, code int, stdout, stderr string) {
	t.Helper()
	j.wait(t, code)
	if got := j.err.String(); j.out.String() != stdout || !strings.Contains(got, stderr) || stderr == "" && got != "" {
		t.Errorf("want stdout %.2000q and stderr %q", stdout, stderr)
	}
}

func awaitPrinted(t *testing.T, output *logtest.Log, text string) {
	t.Helper()
	testkit.Eventually(t, "output "+text, func() bool { return output.Count(text) > 0 })
}

// awaitRun returns the run once it is in the state.
func (r *shellRig) awaitRun(t *testing.T, id string, state status.RunState) (run status.Run) {
	t.Helper()
	testkit.Eventually(t, "run "+id+" is "+string(state), func() bool {
		run = status.Run{}
		return json.Unmarshal([]byte(r.command(t, "", "run", "show", "c1", id, "--json").out), &run) == nil && run.State == state
	})
	return run
}

func (r *shellRig) wantOutput(t *testing.T, id string, state status.RunState, want string) {
	t.Helper()
	if got := r.awaitRun(t, id, state).Parts["output"]; got != want {
		t.Errorf("output of run %s is %.200q (%d bytes), want %.200q (%d bytes)", id, got, len(got), want, len(want))
	}
}

// texts returns the stored statuses of a category, each as a line.
func (r *shellRig) texts(t *testing.T, category status.Category) string {
	t.Helper()
	var all strings.Builder
	for line := range strings.Lines(r.run(t, "tail", "c1", "--json", "--no-follow", "--last", "10000")) {
		var m status.Message
		testkit.Must(t, json.Unmarshal([]byte(line), &m))
		if m.Category == category {
			all.WriteString(m.Text + "\n")
		}
	}
	return all.String()
}
