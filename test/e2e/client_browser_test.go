//go:build browser

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestTabsShareConnection runs page/configured/shared.mjs, in which several Chromium tabs share
// one connection.
func TestTabsShareConnection(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	modules := httptest.NewServer(http.FileServer(http.Dir("../../client/dist")))
	t.Cleanup(modules.Close)
	config := fmt.Sprintf("allowed_origins: [%q]\nlimits { categories: 10, count_wildcards: true }\n", modules.URL)
	withEachDirectory(t, func(t *testing.T, d directoryKind) {
		s := startStatuswire(t, "--config", writeConfig(t, d.config+config))
		env := append(nodeEnv(t, s), "STATUSWIRE_ALLOWED="+modules.URL)
		runNodeTests(t, "page", d.env(env...), "configured/shared.mjs")
	})
}

// TestHooks runs page/configured/hooks.mjs: React, Vue and Svelte in Chromium, with the
// client's in-memory server, and a real one for a run. No result depends on the kind of directory.
func TestHooks(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/hooks.mjs")
}
