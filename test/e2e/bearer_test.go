//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

func TestKeyCommandsCreateAndRotateTokens(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, err := keys.Load(dir); err != nil { // a data directory without token files
		t.Fatal(err)
	}
	s := startStatuswireIn(t, dir)
	fileToken := func(name string) string {
		token, err := keys.ReadToken(keys.Dir(dir), name)
		if err != nil || !strings.HasPrefix(token, "swk_"+name+"_") {
			t.Fatalf("%s.token: %v", name, err)
		}
		return token
	}
	operator, service := fileToken("operator"), fileToken("service")

	var created struct {
		Name, Role, Token string
		Categories        []string
	}
	out := s.run(t, "key", "create", "ci", "--role", "service", "--category", "engine", "--bearer", "--json")
	if err := json.Unmarshal([]byte(out), &created); err != nil || created.Name != "ci" || len(created.Categories) != 1 || !strings.HasPrefix(created.Token, "swk_ci_") {
		t.Fatalf("key create --bearer --json: %s, %v", out, err)
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "keys", "ci*")); len(files) > 0 {
		t.Errorf("a bearer key has files: %v", files)
	}
	rotated := s.run(t, "key", "rotate", "ci")
	if name, _ := keys.TokenName(rotated); name != "ci" || rotated == created.Token {
		t.Errorf("key rotate printed %q", rotated)
	}
	fresh := s.run(t, "key", "rotate", "service")
	if fresh == service || fileToken("service") != fresh || fileToken("operator") != operator {
		t.Error("key rotate service must replace service.token alone")
	}
	s.wantAdminAudit(t, "token rotated: service")

	s.run(t, "key", "create", "backend", "--role", "manager")
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--as", "backend")
	for command, want := range map[string]string{
		"key create ci --role service --bearer":  "key rotate ci",
		"key create r --role responder --bearer": "connects over NATS",
		"key rotate backend":                     "has no bearer token",
		"key rotate system":                      "has no bearer token",
		"key rotate nobody":                      "nobody",
		"key rotate service --as backend":        "permission denied",
		"session list --as backend":              "permission denied",
	} {
		if r := s.command(t, "", strings.Fields(command)...); r.code == 0 || r.out != "" || !strings.Contains(r.err, want) {
			t.Errorf("%s: %+v", command, r)
		}
	}
	listed := s.run(t, "key", "list") + s.run(t, "key", "list", "--json")
	if !strings.Contains(listed, "(bearer token)") || !strings.Contains(listed, `"bearer":true`) || strings.Contains(listed+s.Log(), "swk_") {
		t.Errorf("key list printed %s", listed)
	}

	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(keys.TokenFile(keys.Dir(dir), "service")); err != nil {
		t.Fatal(err)
	}
	s = startStatuswireIn(t, dir)
	if fileToken("service") != fresh {
		t.Error("the rotation did not survive a restart")
	}
	if out := s.run(t, "key", "revoke", "ci"); out != "revoked ci" {
		t.Errorf("key revoke printed %q", out)
	}
}
