//go:build linux

package dist

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// start runs a process until the test ends.
func start(t *testing.T, args ...string) {
	t.Helper()
	log := &logtest.Log{}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		text := log.String()
		if t.Failed() {
			t.Logf("%q:\n%s", args, text[max(0, len(text)-1500):])
		}
	})
}

// retryCommand runs a command until it succeeds.
func retryCommand(t *testing.T, args ...string) {
	t.Helper()
	var out []byte
	var err error
	if !testkit.Poll(func() bool {
		out, err = exec.Command(args[0], args[1:]...).CombinedOutput()
		return err == nil
	}) {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
}
