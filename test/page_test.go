//go:build e2e

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPageInChromium runs page/, which tests the embedded page in a real browser. With
// STATUSWIRE_SHOTS=DIR it saves screenshots there. All tests run as one user within a minute,
// so the subscription change limit is raised.
//
//test:browser
func TestPageInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	config := filepath.Join(t.TempDir(), "statuswire.conf")
	if err := os.WriteFile(config, []byte("limits { subscription_changes: 10000 }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswire(t, "--demo", "--config", config)
	env := nodeEnv(t, s)
	for _, file := range fileNames(t, "page/*.test.mjs") {
		t.Run(strings.TrimSuffix(file, ".test.mjs"), func(t *testing.T) { runNodeTests(t, "page", env, file) })
	}
}

// TestPageErrorStates runs page/configured/trouble.mjs, which checks what the page shows for
// server, network, token and limit errors. It also saves screenshots.
//
//test:tier check
//test:browser
func TestPageErrorStates(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/trouble.mjs")
}
