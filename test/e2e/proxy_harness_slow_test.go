//go:build release

package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// proxyProgram is a reverse proxy that the manual configures. DIR stands for its directory, and
// EVENTS for the limits of nginx.
type proxyProgram struct {
	name    string // also the language of its blocks in the manual
	args    string
	file    string // the configuration around the block, which keeps the program within DIR
	subPath string // matches what the manual's second block replaces
}

var (
	nginx = proxyProgram{"nginx", "-e stderr -c DIR/conf", `daemon off; master_process off; pid DIR/pid; EVENTS
http { access_log off; client_body_temp_path DIR/1; proxy_temp_path DIR/2; fastcgi_temp_path DIR/3; uwsgi_temp_path DIR/4; scgi_temp_path DIR/5;
%s}`, `  location .*\n.*proxy_pass.*\n`}
	caddy   = proxyProgram{"caddy", "run --adapter caddyfile --config DIR/conf", "{\nadmin off\nauto_https off\ndefault_bind 127.0.0.1\n}\n%s", `  reverse_proxy .*\n`}
	haproxy = proxyProgram{"haproxy", "-db -f DIR/conf", "%s", `\z`}
)

// documentedBlocks returns the manual's configurations for the root and for /status.
func (p proxyProgram) documentedBlocks(t *testing.T) (atRoot, underPath string) {
	t.Helper()
	blocks := p.blocks(t)
	site, replacement := blocks[len(blocks)-2], blocks[len(blocks)-1]
	return site, regexp.MustCompile(p.subPath).ReplaceAllLiteralString(site, replacement)
}

func (p proxyProgram) blocks(t *testing.T) (texts []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/how-to/deploy.md")
	testkit.Must(t, err)
	for _, b := range docstest.Blocks(string(page)) {
		if b.Language == p.name {
			texts = append(texts, b.Text)
		}
	}
	if len(texts) < 2 {
		t.Fatalf("the manual has %d blocks for %s, want at least 2", len(texts), p.name)
	}
	return texts
}

// inFrontOf starts a proxy for each of the two listeners, and returns s with their URLs.
func (p proxyProgram) inFrontOf(t *testing.T, s *statuswire, block, prefix string) *statuswire {
	t.Helper()
	ca := certificatetest.New(t, t.TempDir())
	adminBlock := strings.ReplaceAll(block, " "+haproxySendProxy, "") // that listener takes no PROXY header
	front := &statuswire{Bin: s.Bin, DataDir: s.DataDir, NATS: s.NATS, CA: ca.File,
		HTTP: p.start(t, ca, block, s.HTTP) + prefix, Admin: p.start(t, ca, adminBlock, s.Admin) + prefix}
	front.WS = "ws" + strings.TrimPrefix(front.HTTP, "http")
	for _, base := range []string{front.HTTP, front.Admin} {
		testkit.Eventually(t, p.name+" serves "+base, func() bool {
			res, err := front.client().Head(base + "/v1/openapi.json")
			return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
		})
	}
	return front
}

// haproxySendProxy is what the manual adds to the server line of a TCP proxy.
const haproxySendProxy = "send-proxy-v2 check-send-proxy"

// start runs the block with only its addresses and file names changed, and returns its URL.
func (p proxyProgram) start(t *testing.T, ca *certificatetest.Authority, block, upstream string) string {
	t.Helper()
	dir, address := t.TempDir(), freeAddress(t)
	local := strings.NewReplacer("DIR", dir, "EVENTS", nginx.blocks(t)[0], "/etc/ssl", dir, "127.0.0.1:8080", strings.TrimPrefix(upstream, "http://"),
		"listen 443", "listen "+address, "bind :443", "bind "+address, "status.example.com {", "https://"+address+" {")
	cert, key := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	for name, text := range map[string]string{
		"status.pem": string(cert), "status.key": string(key), "status-with-key.pem": string(cert) + string(key),
		"conf": local.Replace(fmt.Sprintf(p.file, block)),
	} {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	program, _ := exec.LookPath(p.name)
	cmd, log := exec.CommandContext(t.Context(), cmp.Or(program, "/usr/sbin/"+p.name), strings.Fields(local.Replace(p.args))...), &logtest.Log{}
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + dir}, log, log
	killOnTestExit(cmd)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("log of %s:\n%s", p.name, log)
		}
	})
	return "https://" + address
}
