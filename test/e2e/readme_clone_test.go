//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// jobProgram surrounds the README's Go fragment.
const jobProgram = `package main

import (
	"context"
	"os"

	"github.com/statuswire/statuswire/broadcaster"
)

func export(context.Context) (any, error) { return "orders.csv", nil }

func report(ctx context.Context, publisher *broadcaster.Publisher) error {
	%s
	return err
}

func main() {
	publisher, err := broadcaster.Connect(os.Args[1], os.Args[2])
	if err == nil {
		err = report(context.Background(), publisher)
	}
	if err != nil {
		panic(err)
	}
}
`

// attemptsIn30s is how often nats.ws connects in an outage of 30 seconds. By default it gives up after ten.
const attemptsIn30s = 15

// Only the addresses differ from the README, and `make test` is limited to a few packages.
func TestEveryREADMEBlockWorksInFreshClone(t *testing.T) {
	t.Parallel()
	page := readREADME(t)
	routes := http.NewServeMux()
	application := httptest.NewServer(routes)
	t.Cleanup(application.Close)
	c := newClone(t, application.URL)

	makeRun, makeTest, _ := strings.Cut(page.take(t, "sh"), "\n")
	c.serve(t, makeRun)
	c.stop()
	c.serve(t, page.take(t, "sh"))
	token := c.server.run(t, "token", "--user", "alice")
	printed := startREADMESubscriber(t, page, c.proxy.Address(), token)
	awaitSubscription := func(text string) {
		testkit.Eventually(t, "nats.ws receives "+text, func() bool {
			c.server.run(t, "publish", "demo", "info", text)
			return printed.Count("status.demo.info "+text) > 0
		})
	}
	awaitSubscription("the first status")
	c.shell(t, page.take(t, "sh"), strings.TrimSpace(page.take(t, "text")))
	testkit.Eventually(t, "nats.ws receives the status of the nats CLI", func() bool {
		return printed.Count("status.demo.engine hello from the shell") == 1
	})

	program := filepath.Join(t.TempDir(), "main.go")
	testkit.Must(t, os.WriteFile(program, fmt.Appendf(nil, jobProgram, page.take(t, "go")), 0o600))
	c.shell(t, fmt.Sprintf(`go run %q http://127.0.0.1:8080 "$(cat data/keys/service.token)"`, program))
	html := "<!doctype html>" + c.run.Addresses.Replace(page.take(t, "html"))
	for path, body := range map[string]string{"/": html, "/statuswire-token": token} {
		routes.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
	}
	t.Run("the tag shows the job", func(t *testing.T) { startReader(t).do(t, "seeExport "+application.URL) })

	c.stop()
	c.shell(t, "export PACKAGES='./config ./status'\n"+makeTest, "ok…/config", "make check")
	testkit.Eventually(t, "nats.ws goes on reconnecting", func() bool { return printed.Count("connecting") > attemptsIn30s })
	c.serve(t, makeRun)
	awaitSubscription("a status after the outage")

	c.shell(t, `git status --short; test -z "$(git status --short)"`)
	if len(page.blocks) > 0 {
		t.Errorf("these blocks were not run: %q", page.blocks)
	}
}

// clone is a new repository with the files of this one, including uncommitted changes.
type clone struct {
	run    *docstest.PageRun
	proxy  *proxytest.Proxy // has the same address for every start of the server
	server *statuswire
}

const copyRepository = `git init --quiet
git --git-dir "$PWD/.git" --work-tree "$SOURCE" add --all
git -c user.name=test -c user.email=test@example.com commit --quiet --message copy
git checkout --quiet .`

func newClone(t *testing.T, origin string) *clone {
	source, err := filepath.Abs("../..")
	testkit.Must(t, err)
	cli, err := filepath.Abs(newNATSCLI(t, &statuswire{}).bin)
	testkit.Must(t, err)
	isFromMake := func(v string) bool { return strings.HasPrefix(v, "MAKE") || strings.HasPrefix(v, "STATUSWIRE_") }
	c := &clone{proxy: proxytest.Start(t)}
	c.run = &docstest.PageRun{
		Dir:       t.TempDir(),
		Env:       append(slices.DeleteFunc(os.Environ(), isFromMake), "SOURCE="+source, "PATH="+filepath.Dir(cli)+":"+os.Getenv("PATH")),
		Addresses: strings.NewReplacer("127.0.0.1:8080", c.proxy.Address(), "http://localhost:5173", origin),
	}
	t.Cleanup(c.stop)
	c.shell(t, copyRepository)
	c.shell(t, "make build") // with a script's time limit, which is longer than a server's
	return c
}

// shell runs a script, which must print the lines.
func (c *clone) shell(t *testing.T, script string, lines ...string) {
	t.Helper()
	testkit.Must(t, c.run.Run(t, docstest.Snippet{Text: script, Want: lines}))
}

// serve runs a script that starts the server, and waits until that is ready.
func (c *clone) serve(t *testing.T, script string) {
	t.Helper()
	const freePorts = "export STATUSWIRE_HTTP=127.0.0.1:0 STATUSWIRE_NATS_LISTEN=127.0.0.1:0\n"
	log := &logtest.Log{}
	s := &statuswire{
		Bin:     filepath.Join(c.run.Dir, "bin", "statuswire"),
		DataDir: filepath.Join(c.run.Dir, "data"),
		cmd:     c.run.Command(docstest.Snippet{Text: freePorts + script}, log),
		log:     log,
		exited:  make(chan struct{}),
	}
	testkit.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "endpoints.json"))) // another server may have the old port
	testkit.Must(t, s.cmd.Start())
	go func() {
		s.err = s.cmd.Wait()
		close(s.exited)
	}()
	c.server = s
	testkit.Must(t, s.waitReady())
	c.proxy.SetTarget(s.address())
}

func (c *clone) stop() {
	if c.server == nil {
		return
	}
	c.proxy.SetTarget("")
	docstest.KillProcessGroup(c.server.cmd)
	<-c.server.exited
	c.server = nil
}
