//go:build deploy && linux

package dist

import (
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// start runs a process until the test ends.
func start(t *testing.T, args ...string) {
	t.Helper()
	log := &logtest.Log{}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text := log.String(); t.Failed() {
			t.Logf("%q:\n%s", args, text[max(0, len(text)-1500):])
		}
	})
}

// eventually repeats a command until it succeeds.
func eventually(t *testing.T, args ...string) {
	t.Helper()
	for deadline := time.Now().Add(90 * time.Second); ; time.Sleep(500 * time.Millisecond) {
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
}
