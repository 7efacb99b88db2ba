//go:build compat && linux

package compat

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// runNodeTests runs test files of the npm package, with the AI SDK that the client has installed.
func runNodeTests(t *testing.T, r *release, files []string) (results []result) {
	root, reporter := r.stage(t), filepath.Join(repoRoot(t), "test", "compat", "reporter.mjs")
	for _, file := range files {
		script := file
		if name, ok := strings.CutSuffix(file, ".ts"); ok {
			_, err := output(root, compiler(t, "client"), file, "client/test/until.ts",
				"--noCheck", "--noResolve", "--target", "es2022", "--module", "esnext", "--rewriteRelativeImportExtensions")
			testkit.Must(t, err)
			script = name + ".js"
		}
		// Not `node --test`, which in Node.js 20 can lose a file's last results when it forces the exit.
		out, failed := runTestProgram(t, root, "test/node", "node", "--test-force-exit", "--test-reporter="+reporter, filepath.Join(root, script))
		results = append(results, parseNodeResults(file, out, failed)...)
	}
	return results
}

// parseNodeResults reads the output of reporter.mjs. A failure outside the tests, such as a missing
// module, is that of the test "(the file)".
func parseNodeResults(file, out string, failed bool) (results []result) {
	finished, testFailed := false, false
	for line := range strings.Lines(out) {
		var test struct {
			Name, Output string
			Failed       bool
		}
		if json.Unmarshal([]byte(line), &test) == nil && test.Name != "" { // otherwise a test has printed it
			results = append(results, result{file, test.Name, test.Failed, test.Output})
		}
		finished, testFailed = finished || line == "end\n", testFailed || test.Failed
	}
	if !finished || failed && !testFailed {
		results = append(results, result{file, "(the file)", true, endOf(out)})
	}
	return results
}
