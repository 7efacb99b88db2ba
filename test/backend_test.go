//go:build e2e

package test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/logtest"
)

const backEndSecret = "a secret of the team's, long enough"

// goImports are those of the Go that docs/directory.md shows.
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

// backEnd is a team's, in one of the languages of docs/directory.md.
type backEnd struct {
	t       *testing.T
	s       *statuswire
	command []string
	listen  string
	process *exec.Cmd
}

// up starts it with these members.
func (b *backEnd) up(members string) {
	b.t.Helper()
	log := &logtest.Log{}
	b.process = exec.Command(b.command[0], b.command[1:]...)
	b.process.Env = append(os.Environ(), "STATUSWIRE_SECRET="+backEndSecret, "STATUSWIRE_URL="+b.s.HTTP, "LISTEN="+b.listen, "MEMBERS="+members)
	b.process.Stdout, b.process.Stderr = log, log
	if err := b.process.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		b.down()
		if b.t.Failed() {
			b.t.Logf("log of the back end:\n%s", log)
		}
	})
}

func (b *backEnd) down() {
	_ = b.process.Process.Kill() // again does nothing
	_ = b.process.Wait()
}

// member has the back end let a user in, by PUT, or out, by DELETE, and tell of it.
func (b *backEnd) member(method, who string) {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+b.listen+"/members/"+who, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		b.t.Fatalf("%s %s: %s %s", method, who, resp.Status, text)
	}
}

// What docs/directory.md shows in Go and in Node is what answers here, and tells.
func TestATeamsBackEndIsTheAccess(t *testing.T) {
	for _, language := range []string{"go", "js"} {
		t.Run(language, func(t *testing.T) { testBackEnd(t, language) })
	}
}

func testBackEnd(t *testing.T, language string) {
	b := &backEnd{t: t, listen: freeAddress(t)}
	dir := t.TempDir()
	put := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"main.go", "main.mjs"} {
		text, err := os.ReadFile(filepath.Join("testdata", "backend", name))
		if err != nil {
			t.Fatal(err)
		}
		put(name, string(text))
	}
	b.command = []string{"node", filepath.Join(dir, "main.mjs")}
	put("signature.mjs", shown(t, "directory.md", "createHmac"))
	if language == "go" {
		b.command = []string{filepath.Join(dir, "backend")}
		put("signature.go", goImports+shown(t, "directory.md", "hmac.New(sha256.New"))
		build := exec.Command("go", "build", "-o", b.command[0], "main.go", "signature.go")
		build.Dir = dir
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	put("directory.secret", backEndSecret+"\n")
	put("statuswire.conf", strings.NewReplacer("https://app.example.com", "http://"+b.listen,
		"kind: http", "kind: http\n  timeout: 10s").Replace(shown(t, "directory.md", "kind: http"))) // a busy machine takes its time
	config := filepath.Join(dir, "statuswire.conf")
	b.s = startStatuswire(t, "--config", config) // nobody is there yet
	b.up("c1/alice c2/alice c3/bob")
	soon(t, "the check is content", func() bool { return commandLine(t, b.s.Bin, "", "check", "--connect", "--config", config).code == 0 })

	d := team{t: t, s: b.s}
	alice := d.visitor("alice")
	for _, subject := range []string{"status.c1.engine", "status.c2.engine"} {
		soon(t, "she is let in", func() bool { return alice.sub(subject) == "" })
		d.hears(alice, subject)
	}
	wantIn(t, "a stranger's", alice.sub("status.c3.tool"), `"c3" is not found or not yours`)
	b.member("PUT", "c3/alice")
	if refused := alice.sub("status.c3.tool"); refused != "" {
		t.Errorf("let in, and told: %s", refused)
	}
	// The end has a second, as for a storm of changes, and what the machine makes everybody
	// wait: a change that changes nothing to the server, and a status to the browser.
	var hung time.Duration
	wait := func() {
		begin := time.Now()
		b.member("PUT", "c2/alice")
		told := time.Now()
		d.hears(alice, "status.c2.engine")
		hung = max(hung, told.Sub(begin), time.Since(told))
	}
	wait()
	begin := time.Now()
	b.member("DELETE", "c1/alice")
	alice.told(`Subscription to "status.c1.engine"`, `your access to conversation "c1" has ended`)
	took := time.Since(begin)
	wait() // the socket has stayed
	t.Logf("it took %v from the request to the back end until the browser was told, and others waited %v", took, hung)
	if took > min(accessMost, accessDelay+accessWays*hung) {
		t.Errorf("an end took %v", took)
	}

	b.down()
	bob := d.visitor("bob")
	bob.send(t, "SUB status.c3.tool 0\r\n") // waits until it can be asked
	d.hears(alice, "status.c2.engine")
	// One that is back before the server has asked was not away, as far as anybody can tell.
	soon(t, "it is seen to be away", func() bool { return strings.Contains(metricsText(t, b.s), "\nstatuswire_directory_up 0\n") })
	b.up("c2/alice c3/bob") // nobody tells that alice is out of c3
	alice.told(`Subscription to "status.c3.tool"`, `your access to conversation "c3" has ended`)
	soon(t, "it is asked again", func() bool { return bob.sub("status.c3.tool") == "" })
	d.hears(alice, "status.c2.engine")
	if log := b.s.Log(); strings.Contains(log, backEndSecret) {
		t.Error("the log has the secret")
	}
	wantIn(t, "who is not the team", post(t, b.s.HTTP+"/v1/directory/changed"), "401", "not signed")
}

// post is the answer to an empty request.
func post(t *testing.T, url string) string {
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
