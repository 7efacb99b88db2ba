package safefile_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Changing an owner needs root, so test/machine tests that.
func TestMkdirAll(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	data := filepath.Join(root, "new", "data")
	for _, dir := range []string{filepath.Join(data, "nats", "context"), data, filepath.Join(data, "nats"), filepath.Join(root, "outside")} {
		testkit.Must(t, safefile.MkdirAll(data, dir))
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			t.Errorf("%s is not a directory: %v", dir, err)
		}
	}
	file := filepath.Join(data, "keys")
	testkit.Must(t, os.WriteFile(file, nil, 0o600))
	if err := safefile.MkdirAll(data, file); err == nil {
		t.Error("a file counts as a directory")
	}
}
