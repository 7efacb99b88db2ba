//go:build e2e

package e2e

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// presenceWatcher is a client that tracks presence. It reads continuously, like a browser tab.
type presenceWatcher struct {
	*rawClient
	replies chan string

	mu       sync.Mutex     // guards the fields below
	members  map[string]int // connections by user; nil until the first reply, then updated from presence.c1
	buffered []string       // announcements received before the first reply
	left     []string       // users whose leave was announced
}

func watchPresence(t *testing.T, s *statuswire, user string) *presenceWatcher {
	t.Helper()
	b := openRawClient(t, s)
	b.logIn(t, signedToken(t, s, jwt.MapClaims{"sub": user}), nil) // faster than the CLI: a reload must finish within 5 s
	b.send(t, "SUB presence.c1 1\r\nSUB status.c1.engine 2\r\nSUB _INBOX.x 3\r\nPING\r\n")
	a := &presenceWatcher{rawClient: b, replies: make(chan string, 1)}
	for line := b.line(t); line != "PONG"; line = b.line(t) { // announcements may arrive before the PONG
		if !strings.HasPrefix(line, "MSG presence.c1 ") {
			t.Fatalf("got %q", line)
		}
		a.apply(b.line(t))
	}
	if err := b.conn.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	go a.read() // exits with the socket, or after simulateNetworkLoss
	list := a.list(t)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.members = list
	for _, body := range a.buffered {
		a.applyLocked(body)
	}
	return a
}

func (a *presenceWatcher) read() {
	for {
		line, err := a.lines.ReadString('\n')
		if err != nil {
			return
		}
		inbox := strings.HasPrefix(line, "MSG _INBOX.x ")
		if !inbox && !strings.HasPrefix(line, "MSG presence.c1 ") {
			continue
		}
		body, err := a.lines.ReadString('\n')
		if err != nil {
			return
		}
		if inbox {
			a.replies <- body
			continue
		}
		a.apply(body)
	}
}

// apply applies an announcement, as specified in docs/reference/protocol.md.
func (a *presenceWatcher) apply(body string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.members == nil {
		a.buffered = append(a.buffered, body)
		return
	}
	a.applyLocked(body)
}

func (a *presenceWatcher) applyLocked(body string) {
	var update struct {
		Reset bool
		Joins []struct {
			User        string
			Connections int
		}
		Leaves []struct{ User string }
	}
	if json.Unmarshal([]byte(body), &update) != nil {
		return // shows up as a mismatch in wantPresence
	}
	if update.Reset {
		clear(a.members)
	}
	for _, m := range update.Joins {
		a.members[m.User] = m.Connections
	}
	for _, m := range update.Leaves {
		delete(a.members, m.User)
		a.left = append(a.left, m.User)
	}
}

// simulateNetworkLoss stops reading and answering pings, without sending a FIN.
func (a *presenceWatcher) simulateNetworkLoss(t *testing.T) {
	t.Helper()
	if err := a.conn.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
}

func (a *presenceWatcher) announced() (members map[string]int, left []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.members), slices.Clone(a.left)
}

// list requests the current presence list.
func (a *presenceWatcher) list(t *testing.T) map[string]int {
	t.Helper()
	a.send(t, "PUB edge.c1.presence _INBOX.x 0\r\n\r\n")
	var list struct {
		Members []struct {
			User        string
			Connections int
		}
	}
	select {
	case reply := <-a.replies:
		if err := json.Unmarshal([]byte(reply), &list); err != nil {
			t.Fatalf("%v: %s", err, reply)
		}
	case <-time.After(testkit.WaitLimit):
		t.Fatal("no reply to the presence request")
	}
	found := map[string]int{}
	for _, m := range list.Members {
		found[m.User] = m.Connections
	}
	return found
}

// wantPresence waits until both the presence list and each watcher's view from the
// announcements equal want.
func wantPresence(t *testing.T, phase string, want map[string]int, watchers ...*presenceWatcher) {
	t.Helper()
	deadline := time.Now().Add(testkit.WaitLimit)
	for _, w := range watchers {
		for {
			list := w.list(t)
			announced, _ := w.announced()
			if maps.Equal(list, want) && maps.Equal(announced, want) {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s: the list is %v, the announcements say %v, want %v", phase, list, announced, want)
			}
			time.Sleep(50 * time.Millisecond) // polling interval
		}
	}
}

// TestPresenceJoinsAndLeaves connects three clients of two users. They reload, and then leave
// by closing, by network loss and by a server crash.
func TestPresenceJoinsAndLeaves(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "statuswire.conf")
	if err := os.WriteFile(conf, []byte("keepalive { ping_interval: 1s, pong_timeout: 5s }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswireIn(t, dir, "--config", conf)
	s.run(t, "conversation", "create", "c1", "--owner", "alice", "--member", "bob")

	first, second, bob := watchPresence(t, s, "alice"), watchPresence(t, s, "alice"), watchPresence(t, s, "bob")
	wantPresence(t, "three have come", map[string]int{"alice": 2, "bob": 1}, first, second, bob)

	bob.conn.Close()
	bob = watchPresence(t, s, "bob")
	wantPresence(t, "one has reloaded", map[string]int{"alice": 2, "bob": 1}, first, second, bob)

	second.conn.Close()
	wantPresence(t, "one has closed", map[string]int{"alice": 1, "bob": 1}, first, bob)
	if _, left := first.announced(); len(left) > 0 {
		t.Fatalf("a reload caused a leave announcement for %v", left)
	}

	bob.simulateNetworkLoss(t)
	wantPresence(t, "one network has died", map[string]int{"alice": 1}, first)
	if _, left := first.announced(); !slices.Equal(left, []string{"bob"}) {
		t.Fatalf("leaves of %v were announced", left)
	}

	s.Kill()
	s = startStatuswireIn(t, dir, "--config", conf)
	again := watchPresence(t, s, "alice")
	wantPresence(t, "the server has died and come back", map[string]int{"alice": 1}, again)
}
