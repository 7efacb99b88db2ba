//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestClusterExampleKillsAndRestartsNode sends key presses to examples/cluster, the program
// behind `make run-cluster`.
func TestClusterExampleKillsAndRestartsNode(t *testing.T) {
	t.Parallel() // mostly idle
	program := filepath.Join(t.TempDir(), "cluster")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../examples/cluster").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	port := freePorts(t, 25)
	cmd := exec.Command(program, "-statuswire", binary(t), "-data", t.TempDir(), "-port", fmt.Sprint(port))
	cmd.Env = append(cmd.Environ(), "STATUSWIRE_CONFIG="+writeConfig(t, freeListeners))
	keys, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := make(chan string, 100)
	go func() { // exits with the process
		defer close(lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			lines <- strings.TrimSpace(s.Text())
		}
	}()
	await := func(want string) {
		t.Helper()
		deadline := time.After(3 * testkit.WaitLimit)
		for {
			select {
			case line, more := <-lines:
				if !more {
					t.Fatalf("the program exited without printing %q", want)
				}
				t.Log(line)
				if strings.Contains(line, want) {
					return
				}
			case <-deadline:
				cmd.Process.Signal(syscall.SIGTERM)
				t.Fatalf("the program did not print %q", want)
			}
		}
	}
	press := func(key string) {
		t.Helper()
		if _, err := io.WriteString(keys, key); err != nil {
			t.Fatal(err)
		}
	}
	defer func() {
		if err := cmd.Wait(); err != nil {
			t.Errorf("it ended with %v", err)
		}
	}()
	defer press("q")

	await("Press a node's number")
	isReady := func(node int) bool {
		res, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port+node-1))
		if err != nil {
			return false
		}
		res.Body.Close()
		return res.StatusCode == http.StatusOK
	}
	press("2")
	await("n2 was killed")
	if isReady(2) {
		t.Error("n2 still answers")
	}
	testkit.Eventually(t, "n4 is ready", func() bool { return isReady(4) })
	press("2")
	await("n2 restarted")
	testkit.Eventually(t, "n2 is ready", func() bool { return isReady(2) })
}

// freePorts returns the first of count consecutive free ports.
func freePorts(t *testing.T, count int) int {
	t.Helper()
	const from, to = 6700, 7900 // below the default port 8080, unused by other tests, and not blocked by browsers
next:
	for range 100 {
		first := from + rand.IntN(to-from)
		for port := first; port < first+count; port++ {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
			if err != nil {
				continue next
			}
			l.Close()
		}
		return first
	}
	t.Fatal("no ports are free")
	return 0
}
