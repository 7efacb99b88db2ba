//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// npm enforces the range of an optional peer even if the program uses no entry point that needs
// it, so any range but "*" breaks some installation.
func TestPeerRangesDoNotNarrow(t *testing.T) {
	t.Parallel()
	var manifest struct {
		PeerDependencies     map[string]string
		PeerDependenciesMeta map[string]struct{ Optional bool }
	}
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, currentClient(t), "package.json")), &manifest))
	if len(manifest.PeerDependencies) == 0 {
		t.Fatal("found no peers")
	}
	for name, versions := range manifest.PeerDependencies {
		if optional := manifest.PeerDependenciesMeta[name].Optional; versions != "*" || !optional {
			t.Errorf(`the peer %s has the range %q (optional: %t): make it "*" and optional, and give the tested versions in client/README.md`, name, versions, optional)
		}
	}
}

func TestClientInstallsBesideOtherVersionsOfItsPeers(t *testing.T) {
	t.Parallel()
	dir := filepath.Dir(tempFile(t, "package.json", "{}"))
	args := []string{"install", "--offline", "--ignore-scripts", "--no-audit", "--no-fund", "--legacy-peer-deps=false", "--cache", t.TempDir()}
	add := func(manifest string) {
		source := t.TempDir()
		writeFile(t, filepath.Join(source, "package", "package.json"), manifest)
		_, err := output(source, "tar", "-czf", "package.tgz", "package")
		testkit.Must(t, err)
		args = append(args, filepath.Join(source, "package.tgz"))
	}
	for name, version := range map[string]string{
		"rxjs": "6.6.7", "@ag-ui/client": "0.0.40", "@ai-sdk/react": "2.0.0", "ai": "5.0.0", "react": "17.0.2", "svelte": "99.0.0", "vue": "2.7.16",
	} {
		add(fmt.Sprintf(`{"name":%q,"version":%q}`, name, version))
	}
	add(readFile(t, currentClient(t), "package.json"))
	_, err := output(dir, "npm", args...)
	testkit.Must(t, err)
	// Without a registry, npm 11 resolves a conflict by leaving packages out, and still succeeds.
	for _, name := range []string{"@statuswire/client", "rxjs"} {
		_, err = output(dir, "npm", "ls", name)
		testkit.Must(t, err)
	}
}
