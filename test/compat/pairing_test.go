//go:build compat

package compat

import "testing"

// pairing is a version of the libraries with a version of the server.
type pairing struct {
	source  string // the libraries' source tree
	client  string // its built npm package
	server  string // the binary
	isMixed bool
}

// forEachPairing runs check as parallel subtests. Programs and servers are deployed separately, so
// either may be of the latest release.
func forEachPairing(t *testing.T, check func(*testing.T, pairing)) {
	for name, p := range map[string]pairing{
		"current":          {repoRoot(t), currentClient(t), currentBinary(t), false},
		"released library": {latest.Source(t), latest.client(t), currentBinary(t), true},
		"released server":  {repoRoot(t), currentClient(t), latest.Binary(t), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, p)
		})
	}
}
