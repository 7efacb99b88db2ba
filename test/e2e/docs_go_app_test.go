//go:build browser

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/queuetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The application starts, and gets its first job, while Statuswire is stopped.
func TestGoGuideApplication(t *testing.T) {
	t.Parallel()
	const page = "how-to/use-go.md"
	dir, address, serverAddress := t.TempDir(), freeAddress(t), freeAddress(t)
	queue := queuetest.StartServer(t)
	shell := &docstest.PageRun{Dir: dir, Env: os.Environ(), Addresses: strings.NewReplacer(
		"127.0.0.1:3000", address, "127.0.0.1:8080", serverAddress, "nats://127.0.0.1:4333", queue.Conn().ConnectedUrl(),
		"go run app.go", "./app", "<<END\n", "<<END\n"+freeListeners,
	)}
	root, err := filepath.Abs("../..")
	testkit.Must(t, err)
	shell.Execute(t, page, docstest.Snippet{Directive: "file: app.go", Text: docCodeBlock(t, page, "ConsumeJobs(")})
	testkit.Must(t, shell.Run(t, docstest.Snippet{Text: "go build -C '" + root + "' -ldflags=-w -o $PWD/app $PWD/app.go"}))
	testkit.Must(t, shell.Run(t, docstest.Snippet{Text: docCodeBlock(t, page, "mkdir files")}))
	serve := func() *statuswire {
		return launch(t, filepath.Join(dir, "data"), "--demo", "--config", filepath.Join(dir, "statuswire.conf"), "--http", serverAddress).mustBeReady(t)
	}
	serve().Kill()

	url := "http://" + address
	testkit.Must(t, shell.Start(t, docstest.Snippet{Text: docCodeBlock(t, page, "go run app.go")}))
	defer func() { t.Logf("output of the application:\n%s", shell.Background) }()
	awaitApplication(t, url)
	wantPromptReply(t, http.MethodGet, url+"/statuswire-token")
	wantPromptReply(t, http.MethodPost, url+"/exports") // and the page that it redirects to

	server := serve()
	runNodeTests(t, "page", []string{"STATUSWIRE_HTTP=" + url}, "configured/go-guide.mjs")
	files, err := os.ReadDir(filepath.Join(dir, "files"))
	if err != nil || len(files) != 2 {
		t.Fatalf("the exports are %v (%v)", files, err)
	}
	token, err := os.ReadFile(filepath.Join(dir, "data", "keys", "service.token"))
	testkit.Must(t, err)
	for _, file := range files {
		_, run := server.get(t, "/v1/conversations/demo/runs/"+strings.TrimSuffix(file.Name(), ".csv"), strings.TrimSpace(string(token)))
		if !strings.Contains(run, `"controllers":["alice"]`) {
			t.Errorf("the run is %s", run)
		}
	}
}
