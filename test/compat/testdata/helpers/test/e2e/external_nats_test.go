package e2e

import (
	"os/exec"
	"sync"
	"testing"
)

var buildNATSServerHere = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-ldflags=-s -w", "-o", "nats-server", "github.com/nats-io/nats-server/v2").CombinedOutput()
})

// natsServerBinary builds the program in the staged tree. The released one leaves it in a directory
// that only its TestMain removes.
func natsServerBinary(t testing.TB) string {
	if out, err := buildNATSServerHere(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return "./nats-server"
}
