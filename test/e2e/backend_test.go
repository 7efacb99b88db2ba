//go:build e2e

package e2e

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const backendSecret = "whsec_+/8Aa/v/AGv7/wBr+/8Aa/v/AGv7/wBr+/8Aa/v/AGs="

// goImports is the preamble for the Go snippet in docs/how-to/external-directory.md.
const goImports = `package main

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

`

// exampleBackend is an HTTP directory backend built from a snippet in
// docs/how-to/external-directory.md.
type exampleBackend struct {
	t       *testing.T
	s       *statuswire
	secret  string
	command []string
	listen  string
	process *exec.Cmd
}

// start starts the backend with the given members.
func (b *exampleBackend) start(members string) {
	b.t.Helper()
	log := &logtest.Log{}
	b.process = exec.Command(b.command[0], b.command[1:]...)
	b.process.Env = append(os.Environ(), "STATUSWIRE_SECRET="+b.secret, "STATUSWIRE_URL="+b.s.HTTP, "LISTEN="+b.listen, "MEMBERS="+members)
	b.process.Stdout, b.process.Stderr = log, log
	if err := b.process.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		b.stop()
		if b.t.Failed() {
			b.t.Logf("log of the back end:\n%s", log)
		}
	})
}

func (b *exampleBackend) stop() {
	_ = b.process.Process.Kill() // safe to call twice
	_ = b.process.Wait()
}

// changeMember makes the backend add (PUT) or remove (DELETE) a member and notify the server.
func (b *exampleBackend) changeMember(method, member string) {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+b.listen+"/members/"+member, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		b.t.Fatalf("%s %s: %s %s", method, member, resp.Status, text)
	}
}

// Uses the Go and Node.js backends from docs/how-to/external-directory.md.
func TestHTTPDirectoryControlsAccess(t *testing.T) {
	t.Parallel()
	for _, language := range []string{"go", "js"} {
		t.Run(language, func(t *testing.T) { testExampleBackend(t, language) })
	}
}

// newExampleBackend builds the backend for the language without starting it.
func newExampleBackend(t *testing.T, language string) *exampleBackend {
	b := &exampleBackend{t: t, listen: freeAddress(t), secret: backendSecret}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("..", "testdata", "backend"))); err != nil {
		t.Fatal(err)
	}
	writePrivate(t, dir, map[string]string{
		"signature.mjs": docCodeBlock(t, "how-to/external-directory.md", "createHmac"),
		"signature.py":  docCodeBlock(t, "how-to/external-directory.md", "def is_signed"),
		"signature.go":  goImports + docCodeBlock(t, "how-to/external-directory.md", "hmac.New(sha256.New"),
	})
	switch language {
	case "js":
		b.command = []string{"node", filepath.Join(dir, "main.mjs")}
	case "python":
		b.command = []string{"python3", filepath.Join(dir, "main.py")}
	default:
		b.command = []string{filepath.Join(dir, "backend")}
		build := exec.Command("go", "build", "-o", b.command[0], "main.go", "signature.go")
		build.Dir = dir
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	return b
}

func TestSignatureSnippetsMatchStandardWebhooks(t *testing.T) {
	t.Parallel()
	const raw = "a secret of the team's, long enough"
	for _, language := range []string{"go", "js", "python"} {
		b := newExampleBackend(t, language)
		for secret, encoded := range map[string]string{backendSecret: backendSecret, raw: base64.StdEncoding.EncodeToString([]byte(raw))} {
			library, err := standardwebhooks.NewWebhook(encoded)
			if err != nil {
				t.Fatal(err)
			}
			receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if err := library.Verify(body, r.Header); err != nil {
					t.Errorf("%s, %s: the library rejects a change: %v", language, secret, err)
				}
				w.WriteHeader(http.StatusNoContent)
			}))
			t.Cleanup(receiver.Close)
			b.secret, b.listen, b.s = secret, freeAddress(t), &statuswire{}
			b.s.HTTP = receiver.URL
			b.start("c1/alice")
			const body = `{"conversation":"c1","user":"zoë"}`
			send := func(signed string) int {
				now := time.Now()
				signature, _ := library.Sign("msg_1", now, []byte(signed))
				req, _ := http.NewRequest("POST", "http://"+b.listen+"/statuswire", strings.NewReader(body))
				req.Header = http.Header{"Webhook-Id": {"msg_1"}, "Webhook-Timestamp": {fmt.Sprint(now.Unix())}, "Webhook-Signature": {signature}}
				resp, err := http.DefaultClient.Do(req)
				if err != nil {
					return 0
				}
				resp.Body.Close()
				return resp.StatusCode
			}
			testkit.Eventually(t, "the back end rejects a wrong signature", func() bool { return send("{}") == http.StatusUnauthorized })
			if got := send(body); got != http.StatusOK {
				t.Errorf("%s, %s: the library's signature gets %d", language, secret, got)
			}
			b.changeMember("PUT", "c1/bob")
			b.stop()
		}
	}
}

func testExampleBackend(t *testing.T, language string) {
	b, dir := newExampleBackend(t, language), t.TempDir()
	put := func(name, text string) { writePrivate(t, dir, map[string]string{name: text}) }
	put("directory.secret", backendSecret+"\n")
	put("statuswire.conf", strings.NewReplacer("https://app.example.com", "http://"+b.listen,
		"kind: http", "kind: http\n  timeout: 10s").Replace(docCodeBlock(t, "how-to/external-directory.md", "kind: http"))) // allow for a busy machine
	config := filepath.Join(dir, "statuswire.conf")
	b.s = startStatuswire(t, "--config", config) // the backend is not running yet
	b.start("c1/alice c2/alice c3/bob")
	testkit.Eventually(t, "check --connect succeeds", func() bool { return runCLI(t, b.s.Bin, "", "check", "--connect", "--config", config).code == 0 })

	d := directoryFixture{t: t, s: b.s}
	alice := d.connect("alice")
	for _, subject := range []string{"status.c1.engine", "status.c2.engine"} {
		testkit.Eventually(t, "alice can subscribe", func() bool { return alice.subscribe(subject) == "" })
		d.wantDelivery(alice, subject)
	}
	wantContains(t, "another user's", alice.subscribe("status.c3.tool"), `"c3" is not found or not yours`)
	b.changeMember("PUT", "c3/alice")
	if refused := alice.subscribe("status.c3.tool"); refused != "" {
		t.Errorf("rejected after being added: %s", refused)
	}
	b.changeMember("PUT", "c2/alice") // changes nothing
	d.wantDelivery(alice, "status.c2.engine")
	b.changeMember("DELETE", "c1/alice")
	alice.wantError(`Subscription to "status.c1.engine"`, `your access to conversation "c1" has ended`)
	d.wantDelivery(alice, "status.c2.engine") // the connection is still open

	b.stop()
	bob := d.connect("bob")
	bob.send(t, "SUB status.c3.tool 0\r\n")        // blocks until the backend is back
	publishTexts(t, d.s, "status.c2.engine", "hi") // may wait until then too
	testkit.Eventually(t, "the directory is reported as down", func() bool { return strings.Contains(metricsText(t, b.s), "\nstatuswire_directory_up 0\n") })
	b.start("c2/alice c3/bob") // alice leaves c3 without a notification
	testkit.Eventually(t, "the directory is reported as up", func() bool { return strings.Contains(metricsText(t, b.s), "\nstatuswire_directory_up 1\n") })
	alice.wantStatus("status.c2.engine")
	d.wantUnreportedEnd(alice, "status.c3.tool")
	testkit.Eventually(t, "the backend is queried again", func() bool { return bob.subscribe("status.c3.tool") == "" })
	d.wantDelivery(alice, "status.c2.engine")
	if log := b.s.Log(); strings.Contains(log, backendSecret) {
		t.Error("the log has the secret")
	}
	wantContains(t, "who is not the team", postEmpty(t, b.s.HTTP+"/v1/directory/changed"), "401", "signature is missing or invalid")
}

// postEmpty posts an empty JSON object and returns the response's status and body.
func postEmpty(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Post(url, "application/json", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(resp.Status, " ", string(text))
}
