//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPrintedSeedLogsInAndIsNotStored(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	create := []string{"key", "create", "worker", "--role", "service", "--print-seed"}
	if r := s.command(t, "", append(create, "--bearer")...); r.code != 2 {
		t.Errorf("with --bearer: %+v", r)
	}
	file := filepath.Join(t.TempDir(), "worker.nk")
	testkit.Must(t, os.WriteFile(file, []byte(s.command(t, "", create...).out), 0o600))
	login, err := nats.NkeyOptionFromSeed(file)
	testkit.Must(t, err)
	nc, err := nats.Connect(s.NATS, login, nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	nc.Close()
	if _, err := os.Stat(keys.NamedFile(s.DataDir, "worker")); err == nil {
		t.Error("the seed is in the data directory")
	}
	if r := s.command(t, "", create...); r.code != 1 || r.out != "" {
		t.Errorf("with a name that is taken: %+v", r)
	}
}
