//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestBenchRunsAndCleansUp(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "statuswire.conf")
	if err := os.WriteFile(config, []byte("limits { connections_per_address: 30 }"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswire(t, "--config", config)
	s.run(t, "conversation", "create", "kept", "--owner", "alice")
	command := func(args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), s.Bin, append([]string{"bench"}, args...)...)
	}
	wantCleanedUp := func() {
		t.Helper()
		if list := s.run(t, "conversation", "list", "--json"); strings.Count(list, `"id"`) != 1 || !strings.Contains(list, `"kept"`) {
			t.Fatalf("conversations afterwards: %s", list)
		}
	}

	tokens := filepath.Join(t.TempDir(), "tokens.txt")
	token := func(user string) string { return strings.TrimSpace(s.run(t, "token", "--user", user)) }
	saved := "\ufeff\r\n" + token("alice") + "\r" + token("bob") + "\r\n"
	if err := os.WriteFile(tokens, []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	local := []string{"--data", s.DataDir}
	withKey := func(name, conversations string) []string {
		s.run(t, "key", "create", name, "--role", "service", "--conversation", conversations)
		return append([]string{"--service-key", filepath.Join(s.DataDir, "keys", name+".nk")}, local...)
	}
	remote := []string{
		"--server", s.Admin, "--token-file", filepath.Join(s.DataDir, "keys", "operator.token"), "--ws", s.WS, "--nats-url", s.NATS,
		"--service-key", filepath.Join(s.DataDir, "keys", "service.nk"), "--user-tokens", tokens,
	}
	for _, c := range []struct {
		scenario             string
		server               []string
		published, delivered int64
	}{
		{"broadcast", remote, 20, 20 * 12},
		{"Private", withKey("load", "bench-"), 20, 20},
		{"reconnect", local, 11 * 12, 11 * 12},
	} {
		var stderr strings.Builder
		cmd := command(append([]string{c.scenario, "--sockets", "12", "--rate", "100", "--duration", "200ms", "--json"}, c.server...)...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil || stderr.Len() > 0 {
			t.Fatalf("%s: %v\n%s%s", c.scenario, err, out, &stderr)
		}
		var r loadtest.Report
		if err := json.Unmarshal(out, &r); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if r.Published != c.published || r.Delivered != c.delivered || !r.Clean() || r.Duplicates != 0 || r.Latency.P50 <= 0 || r.Latency.Max < r.Latency.P50 {
			t.Errorf("%s: %s", c.scenario, out)
		}
		wantCleanedUp()
	}

	out, err := command(append([]string{"--sockets", "40"}, local...)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "limits.connections_per_address") {
		t.Errorf("more sockets than the server allows: %v: %s", err, out)
	}
	wantCleanedUp()

	long := []string{"--sockets", "2", "--rate", "10", "--duration", "1h"}
	out, err = command(append(long, withKey("team", "team-")...)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "the service key may not publish") {
		t.Errorf("a key for other conversations: %v: %s", err, out)
	}
	wantCleanedUp()

	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGHUP} {
		cmd := command(append(long, local...)...)
		stderr, err := cmd.StderrPipe()
		if err != nil {
			t.Fatal(err)
		}
		startWithHangUp(t, cmd)
		testkit.Eventually(t, "the conversations exist", func() bool { return strings.Contains(s.run(t, "conversation", "list"), "bench-") })
		stderr.Close() // as when the signal also ends `tee`
		if err := cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait()
		if cmd.ProcessState.ExitCode() != 1 {
			t.Errorf("after %v: %v", sig, cmd.ProcessState)
		}
		wantCleanedUp()
	}
}

// startWithHangUp starts a command that does not ignore SIGHUP, even if the tests run under
// nohup: a child inherits an ignored signal, but not a handler.
func startWithHangUp(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
}
