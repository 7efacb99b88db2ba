//go:build browser

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// An export that the application refuses while the server is down never runs.
func TestGoGuideApplication(t *testing.T) {
	t.Parallel()
	const page = "how-to/use-go.md"
	dir, address, serverAddress, natsAddress := t.TempDir(), freeAddress(t), freeAddress(t), freeAddress(t)
	shell := &docstest.PageRun{Dir: dir, Env: os.Environ(), Addresses: strings.NewReplacer(
		"127.0.0.1:3000", address, "127.0.0.1:8080", serverAddress, "127.0.0.1:4222", natsAddress,
		"go run app.go", "./app", "<<END\n", "<<END\n"+freeListeners,
	)}
	root, err := filepath.Abs("../..")
	testkit.Must(t, err)
	shell.Execute(t, page, docstest.Snippet{Directive: "file: app.go", Text: docCodeBlock(t, page, "ConsumeJobs(")})
	testkit.Must(t, shell.Run(t, docstest.Snippet{Text: "go build -C '" + root + "' -ldflags=-w -o $PWD/app $PWD/app.go"}))
	testkit.Must(t, shell.Run(t, docstest.Snippet{Text: docCodeBlock(t, page, "mkdir files")}))
	serve := func() *statuswire {
		return launch(t, filepath.Join(dir, "data"), "--config", filepath.Join(dir, "statuswire.conf"), "--nats", filepath.Join(dir, "nats.conf"),
			"--http", serverAddress, "--nats-listen", natsAddress).mustBeReady(t)
	}
	server := serve()

	url := "http://" + address
	testkit.Must(t, shell.Start(t, docstest.Snippet{Text: docCodeBlock(t, page, "go run app.go")}))
	defer func() { t.Logf("output of the application:\n%s", shell.Background) }()
	awaitApplication(t, url)
	wantPromptReply(t, http.MethodPost, url+"/exports") // and the page that it redirects to

	testkit.Must(t, server.Stop())
	wantPromptReply(t, http.MethodGet, url+"/statuswire-token")
	refused, err := http.Post(url+"/exports", "", nil)
	testkit.Must(t, err)
	refused.Body.Close()
	if refused.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("without the queue, an export got %s", refused.Status)
	}

	server = serve()
	runNodeTests(t, "page", []string{"STATUSWIRE_HTTP=" + url}, "configured/go-guide.mjs")
	files, err := os.ReadDir(filepath.Join(dir, "files"))
	if err != nil || len(files) != 2 {
		t.Fatalf("the exports are %v (%v)", files, err)
	}
	if runs := server.run(t, "run", "list", "--json"); strings.Count(runs, `"title":"Export"`) != 2 {
		t.Errorf("the runs are %s", runs)
	}
}
