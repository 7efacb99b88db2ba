//go:build e2e && unix

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestServeSurvivesClosedOutput closes the read end of stdout, stderr or both. The server must
// survive writing to each, including the "stopping" line during shutdown.
func TestServeSurvivesClosedOutput(t *testing.T) {
	t.Parallel()
	for _, closed := range []string{"stdout", "stderr", "both"} {
		t.Run(closed, func(t *testing.T) {
			t.Parallel()
			log := &logtest.Log{}
			s := &statuswire{Bin: binary(t), DataDir: t.TempDir(), log: log, exited: make(chan struct{})}
			s.cmd = exec.Command(s.Bin, "serve", "--data", s.DataDir, "--http", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0")
			s.cmd.Dir = t.TempDir()
			s.cmd.Stdout, s.cmd.Stderr = log, log
			if closed != "stderr" {
				s.cmd.Stdout = brokenPipe(t)
			}
			if closed != "stdout" {
				s.cmd.Stderr = brokenPipe(t)
			}
			if err := s.cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { s.cmd.Process.Kill() })
			go func() { // exits with the process
				s.err = s.cmd.Wait()
				close(s.exited)
			}()
			if err := s.waitReady(); err != nil { // it prints its addresses at about this time
				t.Fatal(err)
			}
			for i := range 3 { // each foreign origin causes a log line
				req, err := http.NewRequest(http.MethodGet, s.HTTP+"/v1/conversations/c1/events", nil)
				if err != nil {
					t.Fatal(err)
				}
				req.Header.Set("Origin", fmt.Sprintf("https://evil%d.example", i))
				res, err := http.DefaultClient.Do(req)
				if err != nil {
					t.Fatalf("the server is gone: %v", err)
				}
				res.Body.Close()
				if res.StatusCode != http.StatusForbidden {
					t.Fatal(res.Status)
				}
			}
			if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			select {
			case <-s.exited:
			case <-time.After(testkit.WaitLimit):
				t.Fatal("the server did not exit")
			}
			if s.err != nil {
				t.Errorf("the shutdown was not clean: %v", s.err)
			}
			if _, err := os.Stat(s.DataDir + "/endpoints.json"); !os.IsNotExist(err) {
				t.Errorf("endpoints.json of a stopped server: %v", err)
			}
			if closed != "both" && !strings.Contains(s.Log(), map[string]string{"stdout": "origin not allowed", "stderr": "stopping"}[closed]) {
				t.Errorf("the open stream is missing lines:\n%s", s.Log())
			}
		})
	}
}

// brokenPipe returns the write end of a pipe whose read end is closed.
func brokenPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	t.Cleanup(func() { w.Close() })
	return w
}

// Commands other than serve exit on a closed pipe, like any filter: `session list | head`.
func TestCommandExitsOnSIGPIPE(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(binary(t), "--version")
	cmd.Stdout, cmd.Stderr = brokenPipe(t), io.Discard
	err := cmd.Run()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() || status.Signal() != syscall.SIGPIPE {
		t.Errorf("it ended with %v, want SIGPIPE", err)
	}
}
