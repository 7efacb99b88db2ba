package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// tutorialReader is page/configured/reader.mjs, which does a reader's steps in Chromium.
type tutorialReader struct {
	steps   io.Writer
	replies *bufio.Scanner
	log     *logtest.Log
}

func startReader(t *testing.T) *tutorialReader {
	t.Helper()
	needNodeModules(t, "page")
	cmd, log := exec.Command("node", "../page/configured/reader.mjs"), &logtest.Log{}
	cmd.Stderr = log
	steps, err := cmd.StdinPipe()
	testkit.Must(t, err)
	replies, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { steps.Close(); _ = cmd.Wait() })
	return &tutorialReader{steps, bufio.NewScanner(replies), log}
}

func (r *tutorialReader) do(t *testing.T, step string) {
	t.Helper()
	if _, err := fmt.Fprintln(r.steps, step); err != nil || !r.replies.Scan() {
		t.Fatalf("%s: %s", step, r.log)
	}
}
