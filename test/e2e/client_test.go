//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

// TestClient runs node/client, which tests the built npm package. The Node.js tests start, kill
// and partition their own servers.
func TestClient(t *testing.T) {
	t.Parallel() // mostly idle
	runClientTests(t, "create.mjs", "follow.mjs", "recover.mjs", "token.mjs", "runs.mjs", "backend.mjs", "job-outcomes.mjs", "job-deletion.mjs",
		"slow.mjs", "late-token.mjs", "identities.mjs")
}

// TestClientDetails is TestClient for the package's other features.
func TestClientDetails(t *testing.T) {
	t.Parallel() // mostly idle
	runClientTests(t, "filter.mjs", "stores.mjs", "refusal.mjs", "presence.mjs", "testing.mjs", "http.mjs",
		"latest.mjs", "attempts.mjs", "inbox.mjs", "batch.mjs", "edge-cases.mjs", "jobs.mjs", "job-call.mjs", "job-results.mjs",
		"real-server.mjs", "older.mjs")
}

// TestClientTestServerWithAccessInToken runs node/client/real-server-token.mjs, which sets the kind
// of directory itself.
func TestClientTestServerWithAccessInToken(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/real-server-token.mjs")
}

// TestClientViewers runs the tests of the client's followers, lists and stores of runs. They test
// no access rule that depends on the kind of directory, so they run with one.
func TestClientViewers(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)},
		"client/viewer-follow.mjs", "client/viewer-restarts.mjs", "client/viewer-jobs.mjs", "client/viewer-outages.mjs")
}

func runClientTests(t *testing.T, files ...string) {
	needClient(t)
	// One subtest per file, so that no long test is left running alone at the end.
	for _, file := range files {
		t.Run(strings.TrimSuffix(file, ".mjs"), func(t *testing.T) {
			t.Parallel()
			withEachDirectory(t, func(t *testing.T, d directoryKind) {
				runNodeTests(t, "node", d.env("STATUSWIRE_BIN="+binary(t)), "client/"+file)
			})
		})
	}
}
