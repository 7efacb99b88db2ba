//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestNATSCLIWorksWithGeneratedContexts(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	cli := newNATSCLI(t, s)
	s.run(t, "conversation", "create", "demo", "--owner", "alice")

	t.Run("operator receives a service's status", func(t *testing.T) {
		received := cli.receiveOne(t, "status.>", func() {
			out := cli.run(t, "--context", "service", "pub", "status.demo.engine", `{"text":"hi from the command line"}`)
			wantContains(t, "nats pub", out, `Published 35 bytes to "status.demo.engine"`)
		})
		wantContains(t, "nats sub", received, `"status.demo.engine"`, "Nats-Sequence: ", "hi from the command line", `"category":"engine"`, `"timestamp"`)
	})

	t.Run("service gets an acknowledgement or an error", func(t *testing.T) {
		out := cli.run(t, "--context", "service", "pub", "--jetstream", "status.demo.tool", `{"text":"hi"}`)
		wantContains(t, "nats pub --jetstream", out, "STATUS")
		out, err := cli.try(t, "--context", "service", "pub", "--jetstream", "status.demo.nonsense", `{"text":"hi"}`)
		if err == nil {
			t.Errorf("an unknown category was stored:\n%s", out)
		}
		wantContains(t, "nats pub --jetstream", out, "nonsense")
	})

	t.Run("operator inspects the stream", func(t *testing.T) {
		wantContains(t, "nats stream info", cli.run(t, "stream", "info", "STATUS"), "ingest.*.* to status.", "status.*.*", "Direct Get: true")
		wantContains(t, "nats stream ls", cli.run(t, "stream", "ls"), "STATUS")
		wantContains(t, "nats stream info", cli.run(t, "stream", "info", "AUDIT"), "audit.*")
		wantContains(t, "nats sub --stream", cli.run(t, "sub", "--stream", "AUDIT_ADMIN", "audit.>", "--all", "--terminate-at-end", "--raw"), `"conversation":"demo"`)
		wantContains(t, "nats stream get", cli.run(t, "stream", "get", "STATUS", "1"), "status.demo.engine", "hi from the command line")
		wantContains(t, "nats stream subjects", cli.run(t, "stream", "subjects", "STATUS"), "status.demo.engine", "status.demo.tool")
		wantContains(t, "nats stream view", viewStream(t, cli, "STATUS"), "status.demo.engine", "hi from the command line")
		wantContains(t, "nats kv get", cli.run(t, "kv", "get", "directory", "demo", "--raw"), `"alice"`)
	})

	for _, key := range [][]string{{"looks", "viewer"}, {"admin2", "operator"}, {"ci", "service"}, {"acme", "service", "--conversation", "acme"}, {"app", "manager"}} {
		s.run(t, append([]string{"key", "create", key[0], "--role"}, key[1:]...)...)
	}
	t.Run("every context checks its connection", func(t *testing.T) {
		for _, name := range []string{"operator", "service", "system", "looks", "admin2", "ci", "acme", "app"} {
			args := []string{"--context", name, "server", "check", "connection"}
			for _, limit := range []string{"connect", "rtt", "req"} { // the defaults are too short for a loaded machine
				args = append(args, "--"+limit+"-warn=1m", "--"+limit+"-critical=1m")
			}
			wantContains(t, name, cli.run(t, args...), "OK Connection")
		}
	})

	t.Run("no key writes to the inbox of another", func(t *testing.T) {
		for _, c := range [][2]string{
			{"service", "_INBOX.other.1"}, {"service", "_INBOX_key.ci.1"}, {"ci", "_INBOX.cli.1"}, {"ci", "_INBOX_key.acme.1"},
			{"admin2", "_INBOX_operator.1"}, {"system", "_INBOX_operator.1"}, {"operator", "_INBOX_key.admin2.1"},
		} {
			out, _ := cli.try(t, "--context", c[0], "pub", c[1], "forged")
			wantContains(t, c[0]+" to "+c[1], out, "Permissions Violation")
		}
	})

	t.Run("operators and viewers find streams", func(t *testing.T) {
		for _, name := range []string{"operator", "looks"} {
			for command, want := range map[string]string{
				"sub status.demo.* --last --count 1":              `"category":"tool"`,
				"sub status.demo.engine --all --terminate-at-end": "hi from the command line",
				"sub audit.admin.* --all --terminate-at-end":      `"conversation":"demo"`,
				"stream ls --names":                               "AUDIT\nAUDIT_ADMIN\nKV_directory\nKV_keys\nKV_revocations\nMARKS\nRUNS\nSTATUS\n",
				"stream ls --subject status.demo.engine":          "validated statuses",
				"stream ls --names --subject audit.admin.kicked":  "AUDIT_ADMIN\n",
				"stream ls --subject orders.1":                    "No Streams defined",
				"stream report":                                   "AUDIT_ADMIN",
				"stream subjects KV_directory":                    "$KV.directory.demo",
				"kv ls":                                           "directory",
			} {
				wantContains(t, name+": "+command, cli.run(t, append([]string{"--context", name}, strings.Fields(command)...)...), want)
			}
		}
	})

	t.Run("system gets the server's reports", func(t *testing.T) {
		for _, command := range []string{"account info", "server report leafnodes", "server report gateways", "server request raft", "server request ipqueue"} {
			if out := cli.run(t, append([]string{"--context", "system"}, strings.Fields(command)...)...); strings.Contains(out, "Violation") {
				t.Errorf("nats %s:\n%s", command, out)
			}
		}
	})

	t.Run("operator lists and calls the services", func(t *testing.T) {
		testkit.Eventually(t, "nats micro ls lists both services", func() bool { // it omits a service that replies late
			list := cli.run(t, "micro", "ls")
			return strings.Contains(list, "edge") && strings.Contains(list, "admin")
		})
		wantContains(t, "nats micro info", cli.run(t, "micro", "info", "edge"), "edge.*.join")
		wantContains(t, "nats micro info", cli.run(t, "micro", "info", "admin"), "admin.conversation.list")
		wantContains(t, "nats req", cli.run(t, "req", "edge.demo.join", ""), `"conversation":"demo"`, "hi from the command line")
		wantContains(t, "nats account info", cli.run(t, "account", "info"), "Account: OPS")
	})

	t.Run("service cannot inspect and operator cannot delete", func(t *testing.T) {
		for _, args := range [][]string{
			{"--context", "service", "sub", "--count=1", "--wait=1s", "submit.>"},
			{"--context", "service", "stream", "ls"},
			{"--context", "operator", "stream", "purge", "STATUS", "--force"},
			{"--context", "operator", "stream", "rm", "AUDIT", "--force"},
			{"--context", "operator", "pub", "ingest.demo.engine", "forged"},
			{"--context", "system", "server", "config", "reload", "--force", serverID(t, cli)},
		} {
			// Some commands print the violation, wait for their timeout and then exit with 0. A
			// slow machine may not even connect within the timeout.
			testkit.Eventually(t, "nats "+strings.Join(args, " ")+" reports a permissions violation", func() bool {
				out, _ := cli.try(t, append(args, "--timeout=1s")...)
				t.Log(out)
				return strings.Contains(strings.ToLower(out), "permissions violation")
			})
		}
	})
}

// viewStream runs `nats stream view`, which requires a terminal.
func viewStream(t *testing.T, cli natsCLI, stream string) string {
	t.Helper()
	if _, err := exec.LookPath("script"); err != nil {
		t.Fatal("script (util-linux) is not installed: nats stream view wants a terminal")
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	cmd := cli.command(ctx)
	cmd.Path, _ = exec.LookPath("script")
	cmd.Args = []string{"script", "--quiet", "--return", "--command", cli.bin + " stream view " + stream, "/dev/null"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("nats stream view: %v\n%s", err, out)
	}
	return string(out)
}

// serverID requests the server's id through the system account.
func serverID(t *testing.T, cli natsCLI) string {
	t.Helper()
	out := cli.run(t, "--context", "system", "req", "--raw", "$SYS.REQ.SERVER.PING", "")
	var reply struct {
		Server struct {
			ID string `json:"id"`
		} `json:"server"`
	}
	if err := json.Unmarshal([]byte(out), &reply); err != nil || reply.Server.ID == "" {
		t.Fatalf("PING: %v\n%s", err, out)
	}
	return reply.Server.ID
}

func TestNATSCLIListsAndKicksClientsWithLinksKeep(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "statuswire.conf")
	if err := os.WriteFile(config, []byte("links: keep\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswire(t, "--config", config)
	cli := newNATSCLI(t, s)

	token := s.run(t, "token", "--user", "alice")
	b := openRawClient(t, s)
	b.logIn(t, token, map[string]any{"name": "alices-tab"})
	host, port, err := net.SplitHostPort(b.conn.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}

	report := cli.run(t, "--context", "system", "server", "report", "connections")
	wantContains(t, "nats server report connections", report, "alices-tab", host)
	found := connectionsOf(t, cli, "alice")
	if len(found) != 1 || found[0].IP != host || found[0].Port != port {
		t.Fatalf("the server shows %+v for alice, who is at %s:%s", found, host, port)
	}

	out := cli.run(t, "--context", "system", "server", "request", "kick", found[0].CID, serverID(t, cli))
	if err := b.conn.SetReadDeadline(time.Now().Add(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	for {
		if _, err = b.lines.ReadString('\n'); err != nil {
			break
		}
	}
	if ne, ok := err.(net.Error); ok && ne.Timeout() {
		t.Errorf("the socket is open %v after the kick, which said %s", testkit.WaitLimit, out)
	}
}

type connection struct{ CID, IP, Port string }

// connectionsOf asks the server for the connections of one user.
func connectionsOf(t *testing.T, cli natsCLI, user string) []connection {
	t.Helper()
	out := cli.run(t, "--context", "system", "req", "--raw", "$SYS.REQ.SERVER.PING.CONNZ", `{"auth":true,"user":"`+user+`"}`)
	var reply struct {
		Data struct {
			Connections []struct {
				CID  json.Number `json:"cid"`
				IP   string      `json:"ip"`
				Port json.Number `json:"port"`
			} `json:"connections"`
		} `json:"data"`
	}
	if err := json.Unmarshal([]byte(out), &reply); err != nil {
		t.Fatalf("CONNZ: %v\n%s", err, out)
	}
	var found []connection
	for _, c := range reply.Data.Connections {
		found = append(found, connection{c.CID.String(), c.IP, c.Port.String()})
	}
	return found
}
