//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const orphanParent = "STATUSWIRE_TEST_ORPHAN"

// TestServerIsKilledWhenTestTimesOut reruns itself in a subprocess, which starts a server and
// then panics, as a test timeout does.
func TestServerIsKilledWhenTestTimesOut(t *testing.T) {
	if os.Getenv(orphanParent) != "" {
		s := startStatuswire(t)
		fmt.Println(s.cmd.Process.Pid, s.HTTP)
		_, _ = io.Copy(io.Discard, os.Stdin)
		go panic("the tests have timed out")
		select {}
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "-test.run", "^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), orphanParent+"=1", "STATUSWIRE_BIN="+binary(t))
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var pid int
	var url string
	_, err = fmt.Fscan(bufio.NewReader(stdout), &pid, &url)
	stdin.Close()
	if waitErr := cmd.Wait(); err != nil || waitErr == nil {
		t.Fatalf("the subprocess printed %d %q (%v) and exited with %v", pid, url, err, waitErr)
	}
	for deadline := time.Now().Add(testkit.WaitLimit); ; time.Sleep(20 * time.Millisecond) {
		res, err := http.Get(url + "/healthz")
		if err != nil {
			return
		}
		res.Body.Close()
		if time.Now().After(deadline) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			t.Fatal("the server is still running")
		}
	}
}
