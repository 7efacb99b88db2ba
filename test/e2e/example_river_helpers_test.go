package e2e

import (
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

const riverExample = "../../examples/river"

// riverBuilds lets one build run at a time, so that the others find River in the build cache.
var riverBuilds sync.Mutex

// buildWithRiver builds a program in the example's module, because the main one does not have River.
func buildWithRiver(t *testing.T, source string) string {
	t.Helper()
	riverBuilds.Lock()
	defer riverBuilds.Unlock()
	program := filepath.Join(t.TempDir(), "program")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-C", riverExample, "-ldflags=-w", "-o", program, source).CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}
