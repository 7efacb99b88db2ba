//go:build e2e

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
)

// Anybody can get a publicly trusted certificate for a name of their own (GHSA-w722-7wvf-5whx).
func TestPostgresCertificateFromSystemRootsMustNameTheHost(t *testing.T) {
	t.Parallel()
	const remedy = "set sslmode=verify-ca and sslrootcert=FILE"
	authority := certificatetest.New(t, t.TempDir())
	pg := pgtest.Start(t)
	url := pg.Database(t, "team")
	for _, c := range []struct{ certifiedName, parameters, want string }{
		{"127.0.0.1", "sslmode=verify-ca", ""},
		{"127.0.0.1", "sslmode=verify-full", ""},
		{"other.example", "sslmode=verify-ca", remedy},
		{"other.example", "sslmode=verify-full", remedy},
		{"other.example", "sslmode=verify-ca&sslrootcert=" + authority.File, ""},
		{"other.example", "sslmode=require", ""},
	} {
		pg.UseTLS(authority.Issue(t, time.Now().Add(time.Hour), c.certifiedName))
		dir := t.TempDir()
		writePrivate(t, dir, map[string]string{"statuswire.conf": fmt.Sprintf(
			`directory { kind: postgres, timeout: 10s, url: %q, access: "select 1 where $1::text = $2::text" }`,
			strings.Replace(url, "sslmode=disable", c.parameters, 1),
		)})
		check := exec.CommandContext(t.Context(), binary(t), "check", "--connect", "--config", filepath.Join(dir, "statuswire.conf"))
		check.Dir = dir
		check.Env = append(check.Environ(), "SSL_CERT_FILE="+authority.File) // makes it a system root
		out, err := check.CombinedOutput()
		isAccepted := err == nil
		if isAccepted != (c.want == "") || !strings.Contains(string(out), c.want) || strings.Contains(string(out), pgtest.Password) {
			t.Errorf("%s with a certificate for %s: want the error %q, got %v:\n%s", c.parameters, c.certifiedName, c.want, err, out)
		}
	}
}
