//go:build browser

package e2e

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The guide's files replace the tutorial's. Only the addresses differ from the pages.
func TestSharingGuideWorksOnOpenPages(t *testing.T) {
	t.Parallel()
	needClient(t)
	needNodeModules(t, "node", "page")
	for _, file := range []string{"index.html", "client.html", "element.html"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			dir, httpAddress, adminAddress := t.TempDir(), freeAddress(t), freeAddress(t)
			_, port, _ := net.SplitHostPort(freeAddress(t))
			run := &docstest.PageRun{Dir: dir, Env: os.Environ(), Addresses: strings.NewReplacer(
				"3000", port, "127.0.0.1:8080", httpAddress, "127.0.0.1:8081", adminAddress, "directory {", "metrics: none\ndirectory {",
			)}
			installPackages(t, dir, map[string]string{
				"jose": "../node/node_modules/jose", "nats.ws": "../node/node_modules/nats.ws", "@statuswire/client": "../../client",
			})
			for _, page := range []string{tutorialDir + "nats-clients.md", "../../docs/how-to/grant-access-in-the-token.md"} {
				for _, snippet := range docstest.ReadSnippets(t, page) {
					if strings.HasPrefix(snippet.Directive, "file: ") {
						run.Execute(t, page, snippet)
					}
				}
			}
			s := startStatuswireIn(t, filepath.Join(dir, "data"),
				"--config", filepath.Join(dir, "statuswire.conf"), "--http", httpAddress, "--admin-http", adminAddress)
			url := "http://localhost:" + port + "/"
			testkit.Must(t, run.Start(t, docstest.Snippet{Text: "node app.mjs", Want: []string{url}}))
			runNodeTests(t, "page", append(nodeEnv(t, s), "APPLICATION="+url, "PAGE="+file), "configured/sharing-guide.mjs")
		})
	}
}

// installPackages links npm packages, by name, into a project.
func installPackages(t *testing.T, project string, paths map[string]string) {
	t.Helper()
	for name, path := range paths {
		target, err := filepath.Abs(path)
		testkit.Must(t, err)
		link := filepath.Join(project, "node_modules", name)
		testkit.Must(t, os.MkdirAll(filepath.Dir(link), 0o755))
		testkit.Must(t, os.Symlink(target, link))
	}
}
