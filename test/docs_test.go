//go:build e2e

package test

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

// docsTimeout limits each script, which may have to compile a program.
const docsTimeout = 5 * time.Minute

// TestPageSnippetsProduceDocumentedOutput runs the snippets of each manual page against its own
// server. The working directory resembles the repository root after `make run`, with
// bin/statuswire, data/ and the npm packages.
func TestPageSnippetsProduceDocumentedOutput(t *testing.T) {
	t.Parallel()
	found := runPages(t, func(all []snippet) []snippet { return slices.DeleteFunc(all, snippet.needsElixir) })
	if found < 50 {
		t.Errorf("found only %d snippets: have pages moved or lost their directives?", found)
	}
}

// runPages runs the snippets that choose returns for each page, and returns their number.
func runPages(t *testing.T, choose func([]snippet) []snippet) int {
	var pages []string
	err := filepath.WalkDir("../docs", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" && !strings.HasPrefix(path, tutorialDir) {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append([]string{"../README.md", "../client/README.md"}, pages...) {
		snippets := choose(readSnippets(t, page))
		found += len(snippets)
		if len(snippets) == 0 {
			continue
		}
		t.Run(strings.TrimPrefix(page, "../"), func(t *testing.T) {
			t.Parallel()
			run := newPageRun(t, startStatuswire(t, "--demo"))
			for _, s := range snippets {
				if !run.execute(t, page, s) {
					break // later snippets depend on it
				}
			}
		})
	}
	return found
}

// The guide's nats-core example keeps receiving statuses after the server's data is reset.
func TestConnectGuideResumesAfterReset(t *testing.T) {
	t.Parallel()
	const page = "../docs/how-to/connect.md"
	dir := t.TempDir()
	s := startStatuswireIn(t, dir)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	proxy := s.startProxy(t)
	run := newPageRun(t, s)
	run.addresses = strings.NewReplacer("127.0.0.1:8080", proxy.address(), `"demo"`, `"c1"`)
	for _, snippet := range readSnippets(t, page) {
		if strings.HasSuffix(snippet.directive, "follow.mjs") || strings.Contains(snippet.directive+snippet.text, "main.mjs") {
			run.execute(t, page, snippet)
		}
	}
	wantOutput := func(what string) {
		t.Helper()
		if err := run.waitForBackgroundOutput([]string{what}); err != nil {
			t.Fatal(err)
		}
	}
	newPublisher(t, s).publish("engine", numberedTexts("old", 5)...)
	wantOutput("engine old 5")

	proxy.setTarget("")
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	deleteStreamFiles(t, dir, "STATUS")
	s = startStatuswireIn(t, dir)
	p := newPublisher(t, s)
	p.publish("engine", "new 1")
	proxy.setTarget(s.address())
	wantOutput("engine new 1")
	p.publish("engine", "new 2")
	wantOutput("engine new 2")
}

// The guide's example must outlive its token, because a laptop may sleep past the token's
// expiry.
func TestConnectGuideRefreshesToken(t *testing.T) {
	t.Parallel()
	const page = "../docs/how-to/connect.md"
	s := startStatuswire(t)
	s.run(t, "conversation", "create", "c1", "--owner", "alice")
	tokens := make(chan string, 2)
	for _, id := range []string{"first", "second"} {
		tokens <- signedToken(t, s, jwt.MapClaims{"sub": "alice", "jti": id})
	}
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, <-tokens) }))
	defer application.Close()
	run := newPageRun(t, s)
	run.addresses = strings.NewReplacer("127.0.0.1:8080", strings.TrimPrefix(s.HTTP, "http://"), `"demo"`, `"c1"`,
		"process.env.TOKEN", fmt.Sprintf("(await fetch(%q)).text()", application.URL))
	for _, snippet := range readSnippets(t, page) {
		if strings.HasSuffix(snippet.directive, "follow.mjs") || strings.Contains(snippet.directive+snippet.text, "main.mjs") {
			run.execute(t, page, snippet)
		}
	}
	s.run(t, "token", "revoke", "--jti", "first")
	newPublisher(t, s).publish("engine", "meanwhile")
	if err := run.waitForBackgroundOutput([]string{"engine meanwhile"}); err != nil {
		t.Fatal(err)
	}
}

// pageRun is the environment in which one page's snippets run.
type pageRun struct {
	dir        string
	env        []string
	addresses  *strings.Replacer // maps the page's addresses to the test server's
	background *logtest.Log
}

func newPageRun(t *testing.T, s *statuswire) *pageRun {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	nats, err := filepath.Abs(newNATSCLI(t, s).bin)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	python, err := exec.LookPath(cmp.Or(os.Getenv("STATUSWIRE_PYTHON"), "/usr/bin/python3"))
	if err != nil {
		t.Fatal(err)
	}
	links := npmPackages(t, root)
	for link, target := range map[string]string{"bin/statuswire": s.Bin, "bin/nats": nats, "bin/python3": python, "data": s.DataDir} {
		links[link] = target
	}
	for link, target := range links {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, link)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	return &pageRun{
		dir: dir,
		env: append(os.Environ(), "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"),
			"XDG_CONFIG_HOME="+filepath.Join(dir, "data"), "NO_COLOR=1", "PYTHONPATH="+filepath.Join(root, "python", "src"), "GOWORK="+goWork(t, root, dir)),
		addresses: strings.NewReplacer(
			"127.0.0.1:8080", strings.TrimPrefix(s.HTTP, "http://"),
			"127.0.0.1:8081", strings.TrimPrefix(s.Admin, "http://"),
			"127.0.0.1:4222", strings.TrimPrefix(s.NATS, "nats://"),
			"http://127.0.0.1:9464/metrics", s.Metrics),
	}
}

// npmPackages returns symlinks for the packages that a page may import: those of test/node, and
// the built client.
func npmPackages(t *testing.T, root string) map[string]string {
	t.Helper()
	client := filepath.Join(root, "client")
	links := map[string]string{"node_modules/@statuswire/client": client}
	modules := filepath.Join(root, "test", "node", "node_modules")
	for _, pattern := range []string{"[a-z]*", "@*/*"} {
		packages, err := filepath.Glob(filepath.Join(modules, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range packages {
			links[filepath.Join("node_modules", strings.TrimPrefix(p, modules))] = p
		}
	}
	if _, err := os.Stat(filepath.Join(client, "dist")); err != nil || len(links) == 1 {
		t.Fatal("the client is not built, or the dependencies of test/node are not installed: run `make node-deps`")
	}
	return links
}

var goVersion = regexp.MustCompile(`(?m)^go (\S+)$`)

// goWork lets `go run` in dir find this module, as it does in the repository.
func goWork(t *testing.T, root, dir string) string {
	t.Helper()
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "go.work")
	text := fmt.Sprintf("go %s\nuse %s\n", goVersion.FindSubmatch(mod)[1], root)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// execute carries out the snippet's directive and reports whether it succeeded.
func (r *pageRun) execute(t *testing.T, page string, s snippet) bool {
	t.Helper()
	name, isFile := strings.CutPrefix(s.directive, "file: ")
	var err error
	switch {
	case isFile:
		err = os.WriteFile(filepath.Join(r.dir, name), []byte(r.addresses.Replace(s.text)), 0o600)
	case s.directive == "printed in the background":
		err = r.waitForBackgroundOutput(s.want)
	case s.directive == "run in the background":
		err = r.start(t, s)
	default:
		err = r.run(t, s)
	}
	if err != nil {
		t.Errorf("%s:%d: %v", page, s.line, err)
	}
	return err == nil
}

func (r *pageRun) command(s snippet, out *logtest.Log) *exec.Cmd {
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", r.addresses.Replace(s.text))
	cmd.Dir, cmd.Env = r.dir, r.env
	cmd.Stdout, cmd.Stderr = out, out
	setProcessGroup(cmd)
	return cmd
}

func (r *pageRun) run(t *testing.T, s snippet) error {
	t.Helper()
	out := &logtest.Log{}
	cmd := r.command(s, out)
	if err := cmd.Start(); err != nil {
		return err
	}
	timer := time.AfterFunc(docsTimeout, func() { killProcessGroup(cmd) })
	defer timer.Stop()
	err := cmd.Wait()
	switch fails := strings.Contains(s.directive, "fails"); {
	case err != nil && !fails:
		return fmt.Errorf("%w\n%s", err, out)
	case err == nil && fails:
		return fmt.Errorf("the script was to fail\n%s", out)
	}
	if want := r.addresses.Replace(strings.Join(s.want, "\n")); !outputPattern(strings.Split(want, "\n")).MatchString(out.String()) {
		return fmt.Errorf("the page promises\n%s\nbut it printed\n%s", want, out)
	}
	return nil
}

func (r *pageRun) start(t *testing.T, s snippet) error {
	t.Helper()
	r.background = &logtest.Log{}
	cmd := r.command(s, r.background)
	if err := cmd.Start(); err != nil {
		return err
	}
	t.Cleanup(func() { killProcessGroup(cmd); _ = cmd.Wait() })
	return r.waitForBackgroundOutput(s.want)
}

// waitForBackgroundOutput waits until the background script has printed the lines.
func (r *pageRun) waitForBackgroundOutput(want []string) error {
	if r.background == nil {
		return fmt.Errorf("nothing runs in the background")
	}
	deadline := time.Now().Add(docsTimeout)
	want = strings.Split(r.addresses.Replace(strings.Join(want, "\n")), "\n")
	for pattern := outputPattern(want); !pattern.MatchString(r.background.String()); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("the page promises\n%s\nbut in the background was printed\n%s", strings.Join(want, "\n"), r.background)
		}
	}
	return nil
}

var (
	helpCommand = regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+){0,2})(?: \([a-z]+\))?  `) // an alias follows in parentheses
	helpFlag    = regexp.MustCompile(`--[a-z][a-z-]*`)
)

// TestCLIReferenceHasEveryCommandAndFlag compares docs/reference/cli.md with --help.
func TestCLIReferenceHasEveryCommandAndFlag(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/reference/cli.md")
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
