//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

func TestBackupAndRestoreThroughPipes(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "piped", "--owner", "alice")
	saved := s.command(t, "", "backup", "-")
	if saved.code != 0 || !strings.HasPrefix(saved.out, "PK") || !strings.HasPrefix(saved.err, "wrote standard output") {
		t.Fatalf("backup -: exit code %d, stderr %q", saved.code, saved.err)
	}
	for _, source := range []string{"-", "/dev/stdin"} {
		s.run(t, "conversation", "delete", "piped")
		if got := s.command(t, saved.out, "restore", source, "--replace", "--bring-back", "conversation:piped"); got.code != 0 {
			t.Fatalf("restore %s: %+v", source, got)
		}
		if shown := s.run(t, "conversation", "show", "piped"); !strings.Contains(shown, "alice") {
			t.Errorf("after restore %s: %s", source, shown)
		}
	}
	for stdin, want := range map[string]string{"": "it is empty", saved.out[:len(saved.out)/2]: "standard input: "} {
		if got := s.command(t, stdin, "restore", "-", "--replace"); got.code != 1 || !strings.Contains(got.err, want) {
			t.Errorf("restore of %d bytes: %+v", len(stdin), got)
		}
	}
}
