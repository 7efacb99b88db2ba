package e2e

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// fileNames returns the base names of the files that match the pattern.
func fileNames(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for i, file := range files {
		files[i] = filepath.Base(file)
	}
	return files
}

// nodeEnv returns the environment variables that point the Node.js tests at the server.
func nodeEnv(t *testing.T, s *statuswire) []string {
	t.Helper()
	return []string{
		"STATUSWIRE_BIN=" + s.Bin,
		"STATUSWIRE_DATA=" + s.DataDir,
		"STATUSWIRE_HTTP=" + s.HTTP,
		"STATUSWIRE_WS=" + s.WS,
		"STATUSWIRE_NATS_URL=" + s.NATS,
	}
}

// runNodeTests runs the named files in test/DIR, or every *.test.mjs, with the Node.js test runner.
// Missing dependencies fail the test instead of skipping it silently.
func runNodeTests(t *testing.T, dir string, env []string, files ...string) {
	t.Helper()
	needNodeModules(t, "node", dir)
	// Node 20 can hang in its own cleanup (Environment::CleanupHandles) after a file's tests
	// have ended, so force it to exit. The timeout also applies to each whole file, and the
	// longest takes 5 minutes on a busy machine.
	args := append([]string{"--test", "--test-force-exit", "--test-concurrency=1", "--test-timeout=900000", "--test-reporter=spec"}, files...)
	cmd := exec.CommandContext(t.Context(), "node", args...)
	cmd.Dir = filepath.Join("..", dir)
	cmd.Env = append(os.Environ(), env...)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	err := cmd.Run()
	t.Logf("%s", output.Bytes())
	if err != nil {
		t.Fatalf("node --test in test/%s: %v", dir, err)
	}
}

func needNodeModules(t testing.TB, dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join("..", dir, "node_modules")); err != nil {
			t.Fatalf("the dependencies of test/%s are not installed: run `make node-deps`", dir)
		}
	}
}

// startNode runs a program from test/node with startProgram.
func startNode(t testing.TB, read func(io.Reader) error, program string, args ...string) {
	t.Helper()
	needNodeModules(t, "node")
	cmd := exec.Command("node", append([]string{program}, args...)...)
	cmd.Dir = "../node"
	startProgram(t, read, program, cmd)
}

// startProgram runs a command until the test ends, and then closes its standard input. read
// consumes its standard output in a separate goroutine. Its standard error is shown if the test
// fails.
func startProgram(t testing.TB, read func(io.Reader) error, program string, cmd *exec.Cmd) {
	t.Helper()
	stderr := &logtest.Log{}
	cmd.Stderr = stderr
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
	done := make(chan error, 1)
	go func() { done <- read(stdout) }() // exits with the process
	t.Cleanup(func() {
		stdin.Close()
		if err := <-done; err != nil {
			t.Errorf("%s: %v", program, err)
			cmd.Process.Kill()
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", program, err)
		}
		if t.Failed() && stderr.String() != "" {
			t.Logf("%s said:\n%s", program, stderr)
		}
	})
}

// The major versions of the AI SDK that the client supports.
var (
	olderAISDKs = []string{"6"}
	newestAISDK = []string{"7"}
	allAISDKs   = slices.Concat(olderAISDKs, newestAISDK)
)

// chatTurnTests are the files of TestChatTurns.
var chatTurnTests = []string{"client/turns.mjs", "client/controllers.mjs", "client/plain-chats.mjs", "client/saving.mjs", "client/lasting.mjs"}

// runWithSDKs runs Node.js tests once for each version of the AI SDK.
func runWithSDKs(t *testing.T, versions []string, dir string, files ...string) {
	t.Helper()
	needClient(t)
	needNodeModules(t, "peers")
	for _, version := range versions {
		t.Run("sdk"+version, func(t *testing.T) {
			runNodeTests(t, dir, []string{"STATUSWIRE_BIN=" + binary(t), "AI_SDK=" + version}, files...)
		})
	}
}

func needClient(t *testing.T) {
	t.Helper()
	for _, needed := range []string{"../../client/node_modules", "../../client/dist/mod.js"} {
		if _, err := os.Stat(needed); err != nil {
			t.Fatalf("the client is not built: run `make node-deps` (%v)", err)
		}
	}
}
