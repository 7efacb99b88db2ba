//go:build browser

package e2e

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestConsoleInChromium tests the console of one node in a three-node cluster. With
// STATUSWIRE_SHOTS=DIR it checks every view in every colour scheme and size, and saves
// screenshots there.
func TestConsoleInChromium(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	withEachDirectory(t, func(t *testing.T, d directoryKind) {
		c := startCluster(t, 3, "--config", webhookConfig(t, receiver.URL, d.config), "--admin-http", "127.0.0.1:0")
		first := c.Nodes[0]
		env := append(nodeEnv(t, c.Nodes[1].statuswire), "STATUSWIRE_ADMIN="+first.Admin, "STATUSWIRE_OTHER_WS="+c.Nodes[2].WS)
		runNodeTests(t, "page", d.env(env...), "configured/console.mjs")
		if want := "console    " + first.Admin + "/console/\n"; !strings.Contains(first.logWithBanner(t), want) {
			t.Errorf("the start banner lacks %q", want)
		}
		wantNoConsole(t, first.statuswire)
	})
}

func TestWhyNamesOrdinaryCausesInChromium(t *testing.T) {
	t.Parallel()
	needClient(t)
	withEachDirectory(t, func(t *testing.T, d directoryKind) {
		runNodeTests(t, "page", d.env("STATUSWIRE_BIN="+binary(t)), "configured/why.mjs")
	})
}
