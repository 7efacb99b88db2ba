package e2e

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// cliResult is the exit code and output of one CLI invocation.
type cliResult struct {
	code     int
	out, err string
}

// command runs the CLI with the data directory of s.
func (s *statuswire) command(t *testing.T, stdin string, args ...string) cliResult {
	t.Helper()
	return runCLI(t, s.Bin, stdin, append(args, "--data", s.DataDir)...)
}

func runCLI(t *testing.T, bin, stdin string, args ...string) cliResult {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), bin, args...)
	cmd.Dir = t.TempDir()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatalf("%v: %v", args, err)
	}
	return cliResult{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// serviceJetStream connects as a service does.
func serviceJetStream(t *testing.T, s *statuswire) nats.JetStreamContext {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(filepath.Join(s.DataDir, "keys", "service.nk"))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(s.NATS, key, nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := nc.JetStream(nats.MaxWait(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	return js
}
