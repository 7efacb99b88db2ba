//go:build e2e

package e2e

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestServeExitsCleanlyOnSignal(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		s := startStatuswire(t)
		if err := s.cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		select {
		case <-s.exited:
		case <-time.After(testkit.WaitLimit):
			t.Fatalf("%v: the server is still running", signal)
		}
		if s.err != nil {
			t.Errorf("%v: %v", signal, s.err)
		}
		if _, err := os.Stat(filepath.Join(s.DataDir, "endpoints.json")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%v: endpoints.json of a stopped server: %v", signal, err)
		}
	}
}

func TestSecondSignalExitsImmediately(t *testing.T) {
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "slow.conf")
	if err := os.WriteFile(conf, []byte("shutdown { drain: \"5m\", close_spread: \"5m\" }\nlimits { connect_timeout: \"5m\" }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswire(t, "--config", conf)
	for range 20 { // closing them is spread over five minutes
		openRawClient(t, s)
	}
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(testkit.WaitLimit)
	for !strings.Contains(s.Log(), "stopping") {
		if time.Now().After(deadline) {
			t.Fatal("the first signal does nothing")
		}
		time.Sleep(10 * time.Millisecond)
	}
	select {
	case <-s.exited:
		t.Fatal("the server exited without waiting for its clients")
	case <-time.After(100 * time.Millisecond):
	}
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-s.exited:
	case <-time.After(testkit.WaitLimit):
		t.Fatal("the second signal does nothing")
	}
}

var demoSnippetPattern = regexp.MustCompile(`(?m)^  import (.*\n)(  .*\n)+`)

// TestDemoSnippetRuns runs the script that `serve --demo` prints.
func TestDemoSnippetRuns(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t, "--demo")
	snippet := demoSnippetPattern.FindString(s.logWithBanner(t))
	if snippet == "" {
		t.Fatal("the banner has no snippet")
	}
	dir, err := os.MkdirTemp("../node", "snippet-") // where nats-core is installed
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.WriteFile(filepath.Join(dir, "hi.mjs"), []byte(snippet), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "node", "hi.mjs")
	cmd.Dir = dir
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	lines := make(chan string, 1)
	go func() { // exits after the first line, or with the process
		line, _ := bufio.NewReader(out).ReadString('\n')
		lines <- line
	}()
	select {
	case line := <-lines:
		if !strings.HasPrefix(line, "status.demo.") || !strings.Contains(line, `"text":`) {
			t.Errorf("the snippet printed %q", line)
		}
	case <-time.After(testkit.WaitLimit):
		t.Error("the snippet printed nothing")
	}
}
