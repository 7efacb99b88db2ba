//go:build e2e

package e2e

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNewerDataFormatIsRejectedWithoutChanges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "format.json"), []byte(`{"format":1000}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := launch(t, dir)
	defer s.Stop()
	if err := s.waitReady(); err == nil || !strings.Contains(err.Error(), "exit status 1") || !strings.Contains(err.Error(), "says data format 1000") {
		t.Errorf("serve: %v", err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v, want only the marker: %v", files, err)
	}
}

// A replacement node with a new name gets no replica until the old name is removed. If it
// reported ready anyway, a rolling restart would proceed to the next node.
func TestNodeIsNotReadyWithoutReplica(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	gone := c.Nodes[2]
	gone.Kill()
	fresh := c.join(t, "n4", c.routes[2])
	var code int
	var body string
	for deadline := time.Now().Add(testkit.WaitLimit); !strings.Contains(body, "is missing"); time.Sleep(100 * time.Millisecond) {
		if code == http.StatusOK || time.Now().After(deadline) {
			t.Fatalf("/readyz without a copy: %d %s", code, body)
		}
		if text, err := os.ReadFile(filepath.Join(fresh.DataDir, "endpoints.json")); err == nil && json.Unmarshal(text, fresh.statuswire) == nil {
			code, body = fresh.get(t, "/readyz", "")
		}
	}
	if code != http.StatusServiceUnavailable || !strings.Contains(body, "STATUS") || !strings.Contains(body, "statuswire node remove") {
		t.Errorf("/readyz: %d %s", code, body)
	}
	for _, n := range c.Nodes[:2] {
		testkit.Eventually(t, n.Name+", which has its copies, is ready", func() bool {
			code, _ := n.get(t, "/readyz", "")
			return code == http.StatusOK
		})
	}
	fresh.run(t, "node", "remove", gone.Name)
	if err := fresh.waitReady(); err != nil {
		t.Fatal(err)
	}
}
