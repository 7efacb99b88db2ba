//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// remoteCLI runs commands with only the admin URL and a token file.
type remoteCLI struct {
	bin, url, tokenFile string
	flags               []string
}

func (s *statuswire) remote(t *testing.T, flags ...string) remoteCLI {
	t.Helper()
	var endpoints struct{ Admin string }
	text, err := os.ReadFile(filepath.Join(s.DataDir, "endpoints.json"))
	if err != nil || json.Unmarshal(text, &endpoints) != nil {
		t.Fatalf("endpoints.json: %s, %v", text, err)
	}
	return remoteCLI{s.Bin, endpoints.Admin, keys.TokenFile(keys.Dir(s.DataDir), "operator"), flags}
}

// withToken returns a copy that uses the token, saved with a BOM and CRLF as a Windows editor
// would.
func (r remoteCLI) withToken(t *testing.T, token string) remoteCLI {
	t.Helper()
	r.tokenFile = filepath.Join(t.TempDir(), "key.token")
	if err := os.WriteFile(r.tokenFile, []byte("\ufeff"+strings.TrimSpace(token)+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r remoteCLI) command(t *testing.T, stdin, line string) cliResult {
	t.Helper()
	return runCLI(t, r.bin, stdin, append(append(strings.Fields(line), "--server", r.url, "--token-file", r.tokenFile), r.flags...)...)
}

// want checks the exit code and that the output has the text, and returns standard output.
func (r remoteCLI) want(t *testing.T, line string, code int, text string) string {
	t.Helper()
	got := r.command(t, "", line)
	if got.code != code || !strings.Contains(got.out+got.err, text) {
		t.Errorf("%s: %+v, want exit code %d and %q", line, got, code, text)
	}
	return got.out
}

// grantExpiry matches the part of an explanation that changes every second.
var grantExpiry = regexp.MustCompile(`until \S+Z`)

func TestCommandsWithRemoteServer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	cert, key := ca.Write(t, dir, "127.0.0.1")
	config := filepath.Join(dir, "statuswire.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, "admin_tls { cert_file: %q, key_file: %q }\nlimits { failed_logins: 3 }\n", cert, key), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswire(t, "--config", config)
	operator := s.remote(t, "--ca-file", ca.File)

	operator.want(t, "conversation create c1 --owner alice", 0, "created c1")
	const rows = "id,owner\nc2,bob\nbad id,bob\n"
	if r := operator.command(t, rows, "conversation import -"); r.code != 1 || !strings.Contains(r.out, "created 1") || !strings.Contains(r.err, "3") {
		t.Errorf("import: %+v", r)
	}
	for _, line := range []string{
		"conversation list", "conversation show c1 --json", "conversation show missing", "conversation create c1 --owner bob",
		"conversation remove c1 --member alice", "session list", "user list", "token list", "key list", "key revoke nobody",
		"why --user alice --subject status.c1.engine", "why --token nonsense",
	} {
		got, want := operator.command(t, "", line), s.command(t, "", strings.Fields(line)...)
		got.out, want.out = grantExpiry.ReplaceAllString(got.out, ""), grantExpiry.ReplaceAllString(want.out, "")
		if got != want {
			t.Errorf("%s:\nremote %+v\nlocal  %+v", line, got, want)
		}
	}

	file := filepath.Join(dir, "backup")
	operator.want(t, "backup "+file, 0, "wrote ")
	operator.want(t, "conversation delete c2", 0, "deleted c2")
	operator.want(t, "restore "+file, 1, "--replace")
	operator.want(t, "restore --replace --bring-back conversation:c2 "+file, 0, "restored ")
	operator.want(t, "conversation show c2", 0, "bob")

	operator.want(t, "key create eye --role viewer", 0, "eye.nk")
	manager := operator.withToken(t, operator.want(t, "key create backend --role manager --bearer", 0, "swk_backend_"))
	manager.want(t, "conversation add c1 --member carol", 0, "carol")
	s.wantAdminAudit(t, `"actor":"backend"`)
	manager.want(t, "key list", 1, "permission denied for key: backend")
	manager.want(t, "backup "+file, 1, "permission denied for key: backend")
	service := operator.withToken(t, operator.want(t, "key rotate service", 0, "swk_service_"))
	service.want(t, "conversation list", 1, "permission denied for key: service")
	operator.want(t, "key rotate operator", 0, "swk_operator_") // its own token
	operator.want(t, "key revoke backend", 0, "revoked backend")

	s.remote(t).want(t, "node list", 1, "--ca-file")
	public := s.remote(t)
	public.url = s.HTTP
	public.want(t, "node list", 1, "admin_http")

	manager.want(t, "conversation list", 1, "rejected the token")
	s.wantAudit(t, "unknown, revoked or rotated")
	testkit.Eventually(t, "failed_logins is reached", func() bool {
		return strings.Contains(manager.command(t, "", "conversation list").err, "failed logins")
	})
	operator.want(t, "node list", 0, "ready")
}

func TestKeyTokenChangesApplyOnAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	first, other := c.Nodes[0].remote(t), c.Nodes[2].remote(t)
	old, err := keys.ReadToken(keys.Dir(c.Nodes[0].DataDir), "operator")
	if err != nil {
		t.Fatal(err)
	}
	stale := other.withToken(t, old)
	viewer := other.withToken(t, stale.want(t, "key create eye --role viewer --bearer", 0, "swk_eye_"))
	fresh := first.want(t, "key rotate operator", 0, "swk_operator_")
	other.withToken(t, fresh).want(t, "key list", 0, "eye")
	stale.want(t, "key list", 1, "rejected the token")
	testkit.Eventually(t, "the other node has rewritten its token file", func() bool { return other.command(t, "", "key list").code == 0 })
	viewer.want(t, "key list", 0, "eye")
	first.want(t, "key revoke eye", 0, "revoked eye")
	testkit.Eventually(t, "the other node rejects the revoked key", func() bool { return viewer.command(t, "", "key list").code == 1 })
}
