//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// TestClient runs node/client, which tests the built npm package. The Node.js tests start, kill
// and partition their own servers.
func TestClient(t *testing.T) {
	t.Parallel() // mostly idle
	runClientTests(t, "create.mjs", "follow.mjs", "recover.mjs", "token.mjs", "runs.mjs", "backend.mjs", "job-outcomes.mjs")
}

// TestClientDetails is TestClient for the package's other features.
//
//test:tier check
func TestClientDetails(t *testing.T) {
	t.Parallel() // mostly idle
	runClientTests(t, "filter.mjs", "stores.mjs", "refusal.mjs", "presence.mjs", "testing.mjs", "http.mjs",
		"latest.mjs", "attempts.mjs", "inbox.mjs", "batch.mjs", "released.mjs", "jobs.mjs", "job-call.mjs")
}

func runClientTests(t *testing.T, files ...string) {
	needClient(t)
	// One subtest per file, so that no long test is left running alone at the end.
	for _, file := range files {
		t.Run(strings.TrimSuffix(file, ".mjs"), func(t *testing.T) {
			t.Parallel()
			runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/"+file)
		})
	}
}

// TestClientPackage runs node/client/package.mjs, which installs the packed npm package into an
// empty project, type-checks and bundles it, and runs it in Chromium.
//
//test:tier release
//test:group frameworks
func TestClientPackage(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/package.mjs")
}

// TestTabsShareConnection runs page/configured/shared.mjs, in which several Chromium tabs share
// one connection.
//
//test:tier check
//test:browser
func TestTabsShareConnection(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	modules := httptest.NewServer(http.FileServer(http.Dir("../../client/dist")))
	defer modules.Close()
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf("allowed_origins: [%q]\nlimits { categories: 10 }\n", modules.URL)))
	runNodeTests(t, "page", append(nodeEnv(t, s), "STATUSWIRE_ALLOWED="+modules.URL), "configured/shared.mjs")
}

// TestHooks runs page/configured/hooks.mjs: React, Vue and Svelte in Chromium, with the
// client's in-memory server.
//
//test:tier check
//test:browser
func TestHooks(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", nil, "configured/hooks.mjs")
}

func needClient(t *testing.T) {
	t.Helper()
	for _, needed := range []string{"../../client/node_modules", "../../client/dist/mod.js"} {
		if _, err := os.Stat(needed); err != nil {
			t.Fatalf("the client is not built: run `make node-deps` (%v)", err)
		}
	}
}
