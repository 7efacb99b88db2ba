//go:build browser

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestRiverExample follows the example's README, and changes only the addresses.
func TestRiverExample(t *testing.T) {
	t.Parallel()
	pg, dir, address, serverAddress := pgtest.Start(t), t.TempDir(), freeAddress(t), freeAddress(t)
	shell := &docstest.PageRun{
		Dir: dir, Env: append(append(os.Environ(), pg.Env()...), "LISTEN="+address),
		Addresses: strings.NewReplacer("127.0.0.1:3000", address, "127.0.0.1:8080", serverAddress,
			"statuswire ", binary(t)+" ", "go run .", buildWithRiver(t, ".")),
	}
	settings, err := os.ReadFile(filepath.Join(riverExample, "statuswire.conf"))
	testkit.Must(t, err)
	config := filepath.Join(dir, "statuswire.conf")
	testkit.Must(t, os.WriteFile(config, []byte(freeListeners+shell.Addresses.Replace(string(settings))), 0o600))

	commands := example{name: "river"}.commands(t)
	testkit.Must(t, shell.Run(t, docstest.Snippet{Text: commands[0]}))
	server := launch(t, filepath.Join(dir, "data"), "--config", config, "--http", serverAddress).mustBeReady(t)
	testkit.Must(t, shell.Run(t, docstest.Snippet{Text: commands[2]}))
	testkit.Must(t, shell.Start(t, docstest.Snippet{Text: commands[3]}))
	defer func() { t.Logf("output of the application:\n%s", shell.Background) }()
	awaitApplication(t, "http://"+address)

	runNodeTests(t, "page", []string{"STATUSWIRE_HTTP=http://" + address}, "configured/river.mjs")

	db := pg.Connect(t, "exports")
	testkit.Eventually(t, "River has completed every job, and only the panic has cost an attempt", func() bool {
		var ok bool
		testkit.Must(t, db.QueryRow(t.Context(), `select bool_and(state = 'completed') and sum(attempt - 1) = 1
			and count(*) filter (where errors[1]->>'error' = 'simulated crash' and errors[1]->>'trace' like '%export.go%') = 1 from river_job`).Scan(&ok))
		return ok
	})

	server.Kill()
	wantPromptReply(t, http.MethodGet, "http://"+address+"/as/bob/token")
	wantPromptReply(t, http.MethodPost, "http://"+address+"/as/bob/exports")
	var controllers string
	testkit.Must(t, db.QueryRow(t.Context(), "select args->>'controllers' from river_job order by id desc limit 1").Scan(&controllers))
	if controllers != `["bob"]` {
		t.Errorf("without Statuswire, the job has the controllers %s", controllers)
	}
}
