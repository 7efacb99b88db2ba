package e2e

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// natsCLI runs the nats CLI with the contexts in a server's data directory.
type natsCLI struct {
	bin     string
	dataDir string
}

// newNATSCLI looks for the nats CLI in NATS_CLI, .tools/bin and the PATH. If it is missing, the
// test fails instead of being skipped silently.
func newNATSCLI(t *testing.T, s *statuswire) natsCLI {
	t.Helper()
	bin := os.Getenv("NATS_CLI")
	if bin == "" {
		bin = filepath.Join("..", "..", ".tools", "bin", "nats")
	}
	if _, err := os.Stat(bin); err != nil {
		if bin, err = exec.LookPath("nats"); err != nil {
			t.Fatal("the nats command line is not there: run `GOBIN=$PWD/.tools/bin go install github.com/nats-io/natscli/nats@v0.5.0` in the root of the repository")
		}
	}
	return natsCLI{bin: bin, dataDir: s.DataDir}
}

func (c natsCLI) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.bin, args...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+c.dataDir, "NO_COLOR=1")
	return cmd
}

// run runs a command that must succeed, and returns its combined output.
func (c natsCLI) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.try(t, args...)
	if err != nil {
		t.Fatalf("nats %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (c natsCLI) try(t *testing.T, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	out, err := c.command(ctx, args...).CombinedOutput()
	return string(out), err
}

func wantContains(t *testing.T, label, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("%s does not contain %q:\n%s", label, want, text)
		}
	}
}

// receiveOne returns the output of `nats sub` for one message on the subject. The CLI announces
// its subscription before it is active, so publish is repeated until a message arrives.
func (c natsCLI) receiveOne(t *testing.T, subject string, publish func()) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	sub := c.command(ctx, "sub", "--count=1", subject)
	stderr, err := sub.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	var stdout strings.Builder
	sub.Stdout = &stdout
	if err := sub.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(stderr).ReadString('\n'); err != nil || !strings.Contains(line, "Subscribing on "+subject) {
		t.Fatalf("nats sub says %q, %v", line, err)
	}
	exited := make(chan error, 1)
	go func() { exited <- sub.Wait() }() // exits with the command
	for {
		publish()
		select {
		case err := <-exited:
			if err != nil {
				t.Fatal(err)
			}
			return stdout.String()
		case <-time.After(200 * time.Millisecond):
		}
	}
}
