//go:build browser

package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// TestCompression runs page/configured/compression.mjs, which counts the bytes that
// Chromium and ws receive.
func TestCompression(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "statuswire.conf")
	if err := os.WriteFile(config, []byte("compression: true\nallowed_origins: [\"*\"]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	runNodeTests(t, "page", nodeEnv(t, startStatuswire(t, "--config", config)), "configured/compression.mjs")
}
