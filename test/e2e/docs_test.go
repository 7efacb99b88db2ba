//go:build e2e

package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestPageSnippetsProduceDocumentedOutput runs the snippets of each manual page against its own
// server. The working directory resembles the repository root after `make run`, with
// bin/statuswire, data/ and the npm packages.
func TestPageSnippetsProduceDocumentedOutput(t *testing.T) {
	t.Parallel()
	found := runPages(t, func(all []docstest.Snippet) []docstest.Snippet {
		return slices.DeleteFunc(all, docstest.Snippet.NeedsElixir)
	})
	if found < 80 {
		t.Errorf("found only %d snippets: have pages moved or lost their directives?", found)
	}
}

// The guide's nats-core example keeps receiving statuses after the server's data is reset.
func TestConnectGuideResumesAfterReset(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startStatuswireIn(t, dir)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "publish", "c1", "tool", "Hello")
	proxy := s.startProxy(t)
	page := startGuidePage(t, s, "@nats-io/nats-core", proxy.Address(), signedToken(t, s, jwt.MapClaims{"sub": "alice"}))
	wantOutput := func(what string) {
		t.Helper()
		testkit.Eventually(t, what, func() bool { return page.Count(what) > 0 })
	}
	newPublisher(t, s).publish("engine", numberedTexts("old", 5)...)
	wantOutput("engine old 5")

	proxy.SetTarget("")
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	deleteStreamFiles(t, dir, "STATUS")
	s = startStatuswireIn(t, dir)
	p := newPublisher(t, s)
	p.publish("engine", "new 1")
	proxy.SetTarget(s.address())
	wantOutput("engine new 1")
	p.publish("engine", "new 2")
	wantOutput("engine new 2")
}

// The guide's example must outlive its token, because a laptop may sleep past the token's
// expiry.
func TestConnectGuideRefreshesToken(t *testing.T) {
	t.Parallel()
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	s.run(t, "publish", "c1", "tool", "Hello")
	tokens := make(chan string, 2)
	for _, id := range []string{"first", "second"} {
		tokens <- signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": id})
	}
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, <-tokens) }))
	defer application.Close()
	page := startGuidePage(t, s, "@nats-io/nats-core", s.address(), application.URL)
	testkit.Eventually(t, "the first login", func() bool { return page.Count("tool Hello") > 0 })
	s.run(t, "token", "revoke", "--jti", "first")
	newPublisher(t, s).publish("engine", "meanwhile")
	testkit.Eventually(t, "the second login", func() bool { return page.Count("engine meanwhile") > 0 })
}

var (
	helpCommand = regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+){0,2})(?: \([a-z]+\))?  `) // an alias follows in parentheses
	helpFlag    = regexp.MustCompile(`--[a-z][a-z-]*`)
)

// TestCLIReferenceHasEveryCommandAndFlag compares docs/reference/cli.md with --help.
func TestCLIReferenceHasEveryCommandAndFlag(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/cli.md")
	if err != nil {
		t.Fatal(err)
	}
	help := func(args ...string) string {
		out, err := exec.Command(binary(t), append(args, "--help")...).Output()
		if err != nil {
			t.Fatalf("statuswire %s --help: %v", strings.Join(args, " "), err)
		}
		return string(out)
	}
	commands := helpCommand.FindAllStringSubmatch(help(), -1)
	if len(commands) < 5 {
		t.Fatalf("statuswire --help lists %d commands", len(commands))
	}
	for _, m := range commands {
		command := m[1]
		if !regexp.MustCompile("`" + command + "[ `]").Match(page) {
			t.Errorf("docs/reference/cli.md does not have the command %q", command)
		}
		flags := helpFlag.FindAllString(help(strings.Fields(command)...), -1)
		slices.Sort(flags)
		for _, flag := range slices.Compact(flags) {
			if !strings.Contains(string(page), flag) {
				t.Errorf("docs/reference/cli.md does not have %s of %q", flag, command)
			}
		}
	}
}
