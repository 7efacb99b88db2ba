//go:build e2e

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var codeSpan = regexp.MustCompile("`([^`]+)`")

// documentedRows returns the cells of the table in the troubleshooting guide that has the header.
func documentedRows(t *testing.T, header string) (rows [][]string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/how-to/troubleshoot.md")
	testkit.Must(t, err)
	_, table, _ := strings.Cut(string(page), header)
	table, _, _ = strings.Cut(table, "\n\n")
	for _, line := range strings.Split(table, "\n")[2:] {
		rows = append(rows, strings.Split(strings.Trim(line, "| "), " | "))
	}
	if len(rows) < 3 {
		t.Fatalf("the table %s has %d rows", header, len(rows))
	}
	return rows
}

func commandsIn(cell string) (commands []string) {
	for _, span := range codeSpan.FindAllStringSubmatch(cell, -1) {
		commands = append(commands, span[1])
	}
	return commands
}

// startInspected starts a server that has something in each stream, and the named keys viewer and ops.
func startInspected(t *testing.T, size int) *statuswire {
	s := startNodes(t, size, "")[0]
	s.run(t, "conversation", "create", "demo", "--owner", "alice")
	s.run(t, "publish", "demo", "info", "hello")
	s.run(t, "exec", "demo", "--", "echo", "run text")
	s.run(t, "user", "block", "mallory")
	s.run(t, "key", "create", "view", "--role", "viewer")
	s.run(t, "key", "create", "ops", "--role", "operator")
	return s
}

// Each command of the manual's tables runs with each context. "At once" means without waiting for a reply.
func TestNATSCLICommandsOfTheManual(t *testing.T) {
	t.Parallel()
	cli := newNATSCLI(t, startInspected(t, 1))
	try := func(t *testing.T, context, command string) (string, error) {
		return cli.try(t, append([]string{"--context", context}, strings.Fields(strings.ReplaceAll(command, "'", ""))...)...)
	}
	for _, row := range documentedRows(t, "| Commands | Contexts") {
		for _, command := range commandsIn(row[0]) {
			for context, name := range map[string]string{"operator": "`operator`", "view": "viewer", "service": "`service`", "system": "`system`"} {
				t.Run(context+"/"+command, func(t *testing.T) {
					t.Parallel()
					if row[1] == "all" || strings.Contains(row[1], name) {
						if out, err := try(t, context, command); err != nil || strings.Contains(out, "Violation") {
							t.Errorf("%v\n%s", err, out)
						}
						return
					}
					if row[2] == "`Permissions Violation`" { // the CLI would wait for its timeout
						cli.awaitOutput(t, append([]string{"--context", context}, strings.Fields(command)...), "Permissions Violation")
						return
					}
					out, err := try(t, context, command)
					if err == nil || strings.Contains(out, "Violation") || !strings.Contains(out, strings.Trim(row[2], "`")) {
						t.Errorf("want the error %s, got %v\n%s", row[2], err, out)
					}
				})
			}
		}
	}
	for _, row := range documentedRows(t, "| These fail") {
		for _, command := range commandsIn(row[0]) {
			for _, context := range []string{"operator", "view"} {
				t.Run(context+"/"+command, func(t *testing.T) {
					t.Parallel()
					out, err := try(t, context, command)
					isAtOnce := strings.Contains(out, "are internal") || strings.Contains(out, "no responders")
					if err == nil || !isAtOnce {
						t.Errorf("%v\n%s", err, out)
					}
				})
			}
		}
	}
}

// awaitOutput runs a command until it has printed the text.
func (c natsCLI) awaitOutput(t *testing.T, args []string, text string) {
	t.Helper()
	cmd, out := c.command(t.Context(), args...), &logtest.Log{}
	cmd.Stdout, cmd.Stderr = out, out
	testkit.Must(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	testkit.Eventually(t, "nats prints "+text, func() bool { return out.Count(text) > 0 })
}

func TestNATSCLISeesEveryStreamAndConversation(t *testing.T) {
	t.Parallel()
	s := startInspected(t, 3)
	cli := newNATSCLI(t, s)
	for _, context := range []string{"operator", "ops", "view"} {
		run := func(command string) string {
			return cli.run(t, append([]string{"--context", context}, strings.Fields(command)...)...)
		}
		wantContains(t, "the report", run("stream report"), "STATUS", "RUNS", "AUDIT", "AUDIT_ADMIN", "MARKS", "KV_directory", "KV_keys", "KV_revocations")
		for command, want := range map[string]string{
			"kv ls directory": "demo", "stream find --names --subject status.>": "STATUS", "stream ls --names --subject status.demo.info": "STATUS",
		} {
			if got := strings.TrimSpace(run(command)); got != want {
				t.Errorf("%s, %s: got %q, want %q", context, command, got, want)
			}
		}
	}
	cli.awaitOutput(t, []string{"kv", "watch", "directory"}, "demo")
}

// A watcher of the directory is the only push consumer that a key can create.
func TestWatchingTheDirectoryGivesNoOtherAccess(t *testing.T) {
	t.Parallel()
	s := startInspected(t, 1)
	for key, inbox := range map[string]string{"operator": inboxPrefix("operator"), "view": "_INBOX_key.view"} {
		nc := connectAs(t, s, key, nats.CustomInboxPrefix(inbox))
		request := func(subject, body string) string {
			reply, err := nc.Request("$JS.API."+subject, []byte(body), testkit.WaitLimit)
			if err == nats.ErrNoResponders {
				return "error"
			}
			testkit.Must(t, err)
			return string(reply.Data)
		}
		for _, target := range []string{"$KV.directory.x", "audit.admin.x", "_INBOX_directory.x", ""} {
			wantContains(t, target, request("CONSUMER.CREATE.KV_directory.mine", `{"config":{"deliver_subject":"`+target+`"}}`), "can only be watched")
		}
		created := request("CONSUMER.CREATE.KV_directory.mine", `{"stream_name":"KV_keys","config":{"durable_name":"mine","deliver_subject":"`+nc.NewInbox()+`"}}`)
		if !strings.Contains(created, `"stream_name":"KV_directory"`) || strings.Contains(created, "mine") {
			t.Errorf("%s created %s", key, created)
		}
		for _, stream := range []string{"KV_keys", "KV_revocations", "RUNS"} {
			for subject, body := range map[string]string{
				"STREAM.INFO." + stream: `{"SUBJECTS_filter":">"}`, "STREAM.MSG.GET." + stream: `{"seq":1}`, "DIRECT.GET." + stream: `{"seq":1}`,
				"CONSUMER.CREATE." + stream + ".mine": `{"config":{"deliver_subject":"` + nc.NewInbox() + `"}}`,
			} {
				wantContains(t, subject, request(subject, body), "error")
			}
		}
		wantContains(t, "a deletion", request("CONSUMER.DELETE.KV_directory.any", ""), "error")
	}
}
