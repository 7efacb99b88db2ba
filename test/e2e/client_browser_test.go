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
	defer modules.Close()
	s := startStatuswire(t, "--config", writeConfig(t, fmt.Sprintf("allowed_origins: [%q]\nlimits { categories: 10 }\n", modules.URL)))
	runNodeTests(t, "page", append(nodeEnv(t, s), "STATUSWIRE_ALLOWED="+modules.URL), "configured/shared.mjs")
}

// TestHooks runs page/configured/hooks.mjs: React, Vue and Svelte in Chromium, with the
// client's in-memory server.
func TestHooks(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", nil, "configured/hooks.mjs")
}
