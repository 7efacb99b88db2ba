//go:build release

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const proxiedSettings = "trusted_proxies: [\"127.0.0.1\"]\nmetrics: http\nphoenix { enabled: true }\n"

func TestDocumentedProxies(t *testing.T) {
	var group sync.WaitGroup // not t.Parallel, because each case is idle for a minute
	defer group.Wait()
	for _, p := range []proxyProgram{nginx, caddy, haproxy} {
		atRoot, underPath := p.documentedBlocks(t)
		for prefix, block := range map[string]string{"": atRoot, "/status": underPath} {
			group.Go(func() {
				t.Run(p.name+strings.ReplaceAll(prefix, "/", "-"), func(t *testing.T) {
					testBehindProxy(t, p.inFrontOf(t, startStatuswire(t, "--demo", "--config", writeConfig(t, proxiedSettings)), block, prefix))
				})
			})
		}
	}
	t.Run("haproxy-tcp", func(t *testing.T) {
		block, _ := haproxy.documentedBlocks(t)
		block = regexp.MustCompile(`(?m)^.*(http|forwardfor).*\n`).ReplaceAllString(strings.TrimSpace(block), "") + " " + haproxySendProxy + "\n"
		s := launch(t, t.TempDir(), "--demo", "--config", writeConfig(t, proxiedSettings+"proxy_protocol: true\n"))
		t.Cleanup(func() { s.Stop() })
		testkit.Eventually(t, "the server is ready", func() bool {
			text, _ := os.ReadFile(filepath.Join(s.DataDir, "endpoints.json"))
			return json.Unmarshal(text, s) == nil
		})
		testBehindProxy(t, haproxy.inFrontOf(t, s, block, ""))
	})
}

func TestDocumentedNginxCarriesManyPagesPerWorker(t *testing.T) {
	const limits = "limits { connections_per_address: 2000, connections_per_user: 2000, upgrades: 10000, upgrades_per_address: 10000 }"
	s := startStatuswire(t, "--config", writeConfig(t, proxiedSettings+limits))
	block, _ := nginx.documentedBlocks(t)
	front := nginx.inFrontOf(t, s, block, "")
	token := signedToken(t, s, jwt.MapClaims{"sub": "alice"})
	for i := range 1000 {
		nc, err := nats.Connect(front.WS, nats.Token(token), nats.RootCAs(front.CA), nats.Timeout(testkit.WaitLimit))
		if err != nil {
			t.Fatalf("page %d: %v", i+1, err)
		}
		t.Cleanup(nc.Close)
	}
}

func TestSubPathWithBrowserAndLibraries(t *testing.T) {
	needClient(t)
	check := func(name string, p proxyProgram, block string) {
		t.Run(name, func(t *testing.T) {
			s := p.inFrontOf(t, startStatuswire(t, "--demo", "--config", writeConfig(t, proxiedSettings)), block, "/status")
			runNodeTests(t, "page", append(nodeEnv(t, s), "STATUSWIRE_ADMIN="+s.Admin, "NODE_EXTRA_CA_CERTS="+s.CA), "configured/sub-path.mjs")
			newPageRun(t, s).Execute(t, "the CLI and Python", docstest.Snippet{Directive: "run", Want: []string{"demo"}, Text: fmt.Sprintf(`
export SSL_CERT_FILE=%q
for slash in "" /; do
  statuswire conversation list --token-file data/keys/operator.token --server %s$slash
  (
    export STATUSWIRE_URL=%s$slash STATUSWIRE_TOKEN=$(cat data/keys/service.token)
    statuswire exec demo -- echo hello
    python3 -B -c 'import statuswire; statuswire.Client().publish("demo", "tool", "hello")'
  )
done`, s.CA, s.Admin, s.HTTP)})
		})
	}
	for _, p := range []proxyProgram{nginx, caddy, haproxy} {
		_, block := p.documentedBlocks(t)
		check(p.name, p, block)
	}
	// This common form redirects a WebSocket at /status.
	block, _ := nginx.documentedBlocks(t)
	check("usual", nginx, strings.NewReplacer("location /", "location /status/", ":8080;", ":8080/;").Replace(block))
}

func testBehindProxy(t *testing.T, s *statuswire) {
	p := proxiedService{newHTTPPublisher(t, s, "proxied")}
	t.Run("requests", func(t *testing.T) { readStreamsWithRequests(t, s) })
	t.Run("sizes", p.testSizes)
	t.Run("paths", p.testPaths)
	t.Run("streamed body", p.testStreamedBody)
	t.Run("silence", p.testSilence)
	t.Run("every route", func(t *testing.T) {
		s.run(t, "conversation", "create", "c1", "--owner", "alice")
		c := loadContract(t, s)
		callers := routeCallers(t, s, c)
		var previous []byte
		for _, row := range routeRows {
			for _, caller := range callers {
				if row.status(caller) != row.want {
					continue
				}
				code, body := 0, []byte(strings.ReplaceAll(row.body, "WHO", caller.name))
				if row.body == lastBackup {
					body = previous
				}
				if code, previous = c.exchange(t, s, row.route, row.request(t, s, caller, body)); code != row.want {
					t.Errorf("%s as %s: status %d, want %d: %.300s", row.route, caller.name, code, row.want, previous)
				}
			}
		}
	})
}

// proxiedService is a service that reaches its conversation through a proxy.
type proxiedService struct{ httpPublisher }

// send returns the status and body of the reply, or the error. A pipe is sent as NDJSON.
func (p proxiedService) send(t *testing.T, method, path string, body io.Reader) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+testkit.WaitLimit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, p.s.HTTP+"/v1/conversations/"+p.conversation+path, body)
	if err != nil {
		return err.Error()
	}
	req.Header.Set("Authorization", "Bearer "+p.token)
	if pipe, ok := body.(*io.PipeReader); ok {
		req.Header.Set("Content-Type", "application/x-ndjson")
		context.AfterFunc(ctx, func() { pipe.Close() })
	}
	client := p.s.client()
	client.Transport.(*http.Transport).DisableKeepAlives = false // as in most clients; it changes when Caddy replies
	defer client.CloseIdleConnections()
	res, err := client.Do(req)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	reply, err := io.ReadAll(res.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", res.StatusCode, reply)
}

func (p proxiedService) openStream(t *testing.T) (io.WriteCloser, <-chan string) {
	body, lines := io.Pipe()
	reply := make(chan string, 1)
	go func() { reply <- p.send(t, "POST", "/statuses", body) }()
	return lines, reply
}

func wantProxiedReply(t *testing.T, got string, code int, part string) {
	t.Helper()
	if !strings.HasPrefix(got, fmt.Sprint(code)) || !strings.Contains(got, part) {
		t.Errorf("got %.300s, want %d with %s", got, code, part)
	}
}

func (p proxiedService) wantUpgraded(t *testing.T, req *http.Request) {
	t.Helper()
	res, err := p.s.client().Do(req)
	testkit.Must(t, err)
	res.Body.Close()
	if res.StatusCode != http.StatusSwitchingProtocols || res.Request.Response != nil {
		t.Errorf("%s: status %d from %s, want 101 without a redirect", req.URL, res.StatusCode, res.Request.URL)
	}
}

func (p proxiedService) testSizes(t *testing.T) {
	large := `{"category":"tool","text":"` + strings.Repeat("a", 65_500) + `"}`
	wantProxiedReply(t, p.send(t, "POST", "/statuses", strings.NewReader("["+strings.Repeat(large+",", 255)+large+"]")), 200, `"stored":256`)
	lines, reply := p.openStream(t)
	io.WriteString(lines, strings.Repeat(large+"\n", 270))
	lines.Close()
	wantProxiedReply(t, <-reply, 200, `"stored":270`)

	p.token = signedToken(t, p.s, jwt.MapClaims{"sub": "alice", "padding": strings.Repeat("a", 15_000)}) // about 20 KB
	wantProxiedReply(t, p.send(t, "GET", "/history", nil), 200, `"more":true`)
	req := routeRow{route: "GET /socket/websocket?vsn=2.0.0", allowed: forUser, want: 101}.request(t, p.s, routeCaller{token: p.token}, nil)
	req.Header.Del("Authorization")
	p.wantUpgraded(t, req)
}

func (p proxiedService) testPaths(t *testing.T) {
	for _, id := range []string{"https://idp/a|b", "50% é?#+;", "a%2Fb", "a/../b"} {
		wantProxiedReply(t, p.send(t, "PUT", "/runs/"+url.PathEscape(id), nil), 200, `"id":"`+id+`"`)
	}
	wantProxiedReply(t, p.send(t, "GET", "//runs?limit=1", nil), 200, `"next_cursor"`) // redirected
	for _, route := range []string{"GET ", "GET /", "GET /ws"} {
		p.wantUpgraded(t, routeRow{route: route, want: 101}.request(t, p.s, routeCaller{}, nil))
	}
}

// Each line is stored, and an error is reported, while the request is still open.
func (p proxiedService) testStreamedBody(t *testing.T) {
	wantProxiedReply(t, p.send(t, "PUT", "/runs/streamed", nil), 200, "running")
	lines, reply := p.openStream(t)
	for _, text := range []string{"first", "second"} {
		fmt.Fprintf(lines, `{"category":"engine","run":"streamed","append":"text","text":%q}`+"\n", text)
		testkit.Eventually(t, "the run has the text "+text, func() bool { return strings.Contains(p.send(t, "GET", "/runs/streamed", nil), text) })
	}
	fmt.Fprintln(lines, "{}")
	wantProxiedReply(t, <-reply, 400, `"line":3`)
}

// The server's timeouts of 60 seconds expire before any of the proxy's.
func (p proxiedService) testSilence(t *testing.T) {
	wantProxiedReply(t, p.send(t, "PUT", "/runs/silent", nil), 200, "running")
	lines, reply := p.openStream(t)
	fmt.Fprintln(lines, sampleStatus)
	wantProxiedReply(t, p.send(t, "GET", "/runs/silent?wait=60s", nil), 200, "running")
	wantProxiedReply(t, <-reply, 408, `"stored":1`)
}
