package e2e

import "testing"

const accessInToken = "directory { kind: token }\n"

// directoryKind is a kind of directory that a suite runs with.
type directoryKind struct {
	name   string
	config string // for a server that the Go test starts
}

var (
	builtInDirectory = directoryKind{name: "builtin"}
	tokenDirectory   = directoryKind{name: "token", config: accessInToken}
)

// env returns the environment variable that test/node/directory.mjs reads, followed by the others.
func (d directoryKind) env(others ...string) []string {
	return append([]string{"DIRECTORY_KIND=" + d.name}, others...)
}

// withEachDirectory runs the test in the parallel subtests "builtin" and "token".
func withEachDirectory(t *testing.T, test func(*testing.T, directoryKind)) {
	t.Helper()
	for _, d := range []directoryKind{builtInDirectory, tokenDirectory} {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			test(t, d)
		})
	}
}
