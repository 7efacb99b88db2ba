//go:build e2e

package e2e

import (
	"os/exec"
	"strings"
	"testing"
)

func TestCommandsShowTitlesAndKeyPermissions(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--title", "Trip to\x1b[2J\nRome")
	s.run(t, "key", "create", "app", "--role", "service", "--bearer", "--act-for-users", "--manage-conversations")
	for command, want := range map[string]string{
		"conversation show c1":     `Trip to\x1b[2J\nRome`,
		"conversation list":        `Trip to\x1b[2J\nRome`,
		"conversation list --json": `"title":"Trip to\u001b[2J\nRome"`,
		"key list":                 "service+act-for-users,manage-conversations",
		"key list --json":          `"act_for_users":true,"manage_conversations":true`,
	} {
		if got := s.run(t, strings.Fields(command)...); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s:\n%s", command, want, got)
		}
	}
	for flags, want := range map[string]string{
		"--role viewer --act-for-users":         "require --role service",
		"--role service --manage-conversations": "requires --bearer",
	} {
		cmd := exec.Command(s.Bin, append([]string{"key", "create", "other", "--data", s.DataDir}, strings.Fields(flags)...)...)
		if got, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 2 || !strings.Contains(string(got), want) {
			t.Errorf("%s: %v: %s", flags, cmd.ProcessState, got)
		}
	}
}
