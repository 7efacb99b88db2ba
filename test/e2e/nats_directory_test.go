//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// natsDirectory is an external directory that replies over NATS.
type natsDirectory struct {
	t  *testing.T
	nc *nats.Conn

	mu      sync.Mutex // guards members
	members map[string][]string
}

func (p *natsDirectory) handle(m *nats.Msg) {
	var request struct{ Conversation, User string }
	if err := json.Unmarshal(m.Data, &request); err != nil {
		p.t.Error(err)
	}
	p.mu.Lock()
	users, known := p.members[request.Conversation]
	allowed := known && (request.User == "" || slices.Contains(users, request.User))
	p.mu.Unlock()
	data, _ := json.Marshal(map[string]any{"allowed": allowed})
	_ = m.Respond(data)
}

// setMembers replaces the conversation's members and publishes a change notification.
func (p *natsDirectory) setMembers(conversation string, users ...string) {
	p.t.Helper()
	p.mu.Lock()
	p.members[conversation] = users
	p.mu.Unlock()
	if err := p.nc.Publish("directory.changed", []byte(`{"conversation":"`+conversation+`"}`)); err != nil {
		p.t.Fatal(err)
	}
}

// buildResponder compiles the example program in docs/how-to/external-directory.md.
func buildResponder(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	source, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "responder.exe")
	if err := os.WriteFile(source, []byte(docCodeBlock(t, "how-to/external-directory.md", "package main")), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", program, source).CombinedOutput(); err != nil {
		t.Fatalf("the page's program: %v\n%s", err, out)
	}
	return program
}

func startResponder(t *testing.T, program string, s *statuswire, key string) (stop func()) {
	t.Helper()
	cmd := exec.Command(program, s.NATS, filepath.Join(s.DataDir, "keys", key+".nk"))
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	t.Cleanup(stop)
	return stop
}

// Uses the responder and the settings from docs/how-to/external-directory.md.
func TestNATSDirectoryControlsAccess(t *testing.T) {
	t.Parallel()
	program := buildResponder(t) // build first, because raw clients do not answer pings while the test is blocked
	settings := filepath.Join(t.TempDir(), "statuswire.conf")
	if err := os.WriteFile(settings, []byte(strings.Replace(docCodeBlock(t, "how-to/external-directory.md", "kind: nats"), "timeout: 1s", "timeout: 10s", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	d := directoryFixture{t: t, s: startStatuswire(t, "--config", settings)}
	connect := func(user string) *userClient {
		v := &userClient{rawClient: openRawClient(t, d.s), t: t}
		v.logIn(t, signedToken(t, d.s, jwt.MapClaims{"sub": user}), nil)
		return v
	}
	alice, mallory := connect("alice"), connect("mallory")

	d.s.run(t, "key", "create", "app", "--role", "responder")
	stop := startResponder(t, program, d.s, "app")
	testkit.Eventually(t, "the example responder grants access", func() bool { return alice.subscribe("status.c1.engine") == "" })
	d.wantDelivery(alice, "status.c1.engine")
	wantContains(t, "another user's", mallory.subscribe("status.c1.engine"), `"c1" is not found or not yours`)
	stop()
	publishTexts(t, d.s, "status.c1.engine", "hi") // may wait for the second responder

	nc, _ := connectNamed(t, d.s, "app")
	p := &natsDirectory{t: t, nc: nc, members: map[string][]string{"c1": {"alice"}, "c2": {"alice"}, "c3": {"bob"}}}
	if _, err := nc.Subscribe("directory.check", p.handle); err != nil {
		t.Fatal(err)
	}
	alice.wantStatus("status.c1.engine")
	testkit.Eventually(t, "the second responder replies", func() bool { return alice.subscribe("status.c2.engine") == "" })
	wantContains(t, "another user's", alice.subscribe("status.c3.tool"), `"c3" is not found or not yours`)
	p.setMembers("c1")
	alice.wantError(`Subscription to "status.c1.engine"`, `your access to conversation "c1" has ended`)
	d.wantDelivery(alice, "status.c2.engine") // the connection is still open
	p.setMembers("c3", "bob", "alice")
	testkit.Eventually(t, "the added member can subscribe", func() bool { return alice.subscribe("status.c3.tool") == "" })
	d.wantDelivery(alice, "status.c3.tool")
}
