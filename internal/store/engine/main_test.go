package engine_test

import (
	"bytes"
	"os"
	"os/exec"
	"testing"

	"go.uber.org/goleak"
)

// ownProcessEnv is set in a process that runInOwnProcess has started.
const ownProcessEnv = "STATUSWIRE_TEST_OWN_PROCESS"

func TestMain(m *testing.M) {
	if os.Getenv(ownProcessEnv) != "" {
		os.Exit(m.Run())
	}
	goleak.VerifyTestMain(m)
}

// runInOwnProcess runs test, the body of the top-level test t, in a process that is not checked
// for leaked goroutines.
func runInOwnProcess(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if os.Getenv(ownProcessEnv) != "" {
		test(t)
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), ownProcessEnv+"=1")
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Errorf("%v\n%s", err, out)
	}
}
