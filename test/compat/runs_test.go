//go:build compat

package compat

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// checkRuns uses a run in the conversation c1, and restores it from a backup.
func checkRuns(t *testing.T, n *node) {
	t.Helper()
	service := n.connect(t, "service").Conn()
	request := func(subject, body, want string) {
		t.Helper()
		m, err := service.Request(subject, []byte(body), testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(m.Data), want) {
			t.Fatalf("%s: got %s, want %s", body, m.Data, want)
		}
	}
	request("status.c1._run", `{"op":"start","run":"r","timeout":"1h"}`, `"running"`)
	request("status.c1.info", `{"run":"r","append":"a","text":"saved"}`, `"seq"`)
	file := filepath.Join(t.TempDir(), "backup")
	n.cli(t, "backup", file)
	request("status.c1.info", `{"run":"r","append":"a","text":" too late"}`, `"seq"`)
	n.cli(t, "restore", file, "--replace")
	request("status.c1._run", `{"op":"get","run":"r"}`, `"parts":{"a":"saved"}`)
}
