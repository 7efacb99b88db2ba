//go:build e2e

package test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// TestClient runs node/client: the npm package as it was built, against servers
// that the tests start, kill and cut off by themselves.
func TestClient(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	// One subtest per file, so that no long test is left running alone at the end.
	for _, file := range []string{
		"create.mjs", "follow.mjs", "filter.mjs", "stores.mjs", "recover.mjs", "refusal.mjs",
		"token.mjs", "presence.mjs", "testing.mjs", "http.mjs", "latest.mjs", "runs.mjs",
	} {
		t.Run(strings.TrimSuffix(file, ".mjs"), func(t *testing.T) {
			t.Parallel()
			runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/"+file)
		})
	}
}

// TestClientPackage runs node/client/package.mjs: the package as npm would publish
// it, installed into an empty project, type-checked, bundled, and run in Chromium.
func TestClientPackage(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	runNodeTests(t, "node", []string{"STATUSWIRE_BIN=" + binary(t)}, "client/package.mjs")
}

// TestTabsShareAConnection runs page/configured/shared.mjs: tabs of Chromium whose
// clients have one connection together.
func TestTabsShareConnection(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	modules := httptest.NewServer(http.FileServer(http.Dir("../client/dist")))
	defer modules.Close()
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf("allowed_origins: [%q]\nlimits { categories: 10 }\n", modules.URL)))
	runNodeTests(t, "page", append(nodeEnv(t, s), "STATUSWIRE_ALLOWED="+modules.URL), "configured/shared.mjs")
}

// TestHooks runs page/configured/hooks.mjs: React, Vue and Svelte in Chromium, with the
// client's in-memory server.
func TestHooks(t *testing.T) {
	t.Parallel() // it mostly waits
	needClient(t)
	runNodeTests(t, "page", nil, "configured/hooks.mjs")
}

func needClient(t *testing.T) {
	t.Helper()
	for _, needed := range []string{"../client/node_modules", "../client/dist/mod.js"} {
		if _, err := os.Stat(needed); err != nil {
			t.Fatalf("the client is not built: run `make node-deps` (%v)", err)
		}
	}
}
