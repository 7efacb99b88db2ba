//go:build browser

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// mainPageTests are the files of page/ that cover its main uses.
var mainPageTests = []string{"demo.test.mjs", "runs.test.mjs"}

// TestPageInChromium tests the embedded page in a real browser: the demo, and runs with
// approval and cancellation.
func TestPageInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	runPageTests(t, mainPageTests)
}

// TestPageDetailsInChromium runs the other files of page/.
func TestPageDetailsInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	runPageTests(t, slices.DeleteFunc(fileNames(t, "../page/*.test.mjs"), func(file string) bool { return slices.Contains(mainPageTests, file) }))
}

// runPageTests runs files of page/. With STATUSWIRE_SHOTS=DIR they save screenshots there. All
// tests run as one user within a minute, so the subscription change limit is raised.
func runPageTests(t *testing.T, files []string) {
	config := filepath.Join(t.TempDir(), "statuswire.conf")
	if err := os.WriteFile(config, []byte("limits { subscription_changes: 10000 }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startStatuswire(t, "--demo", "--config", config)
	env := nodeEnv(t, s)
	for _, file := range files {
		t.Run(strings.TrimSuffix(file, ".test.mjs"), func(t *testing.T) { runNodeTests(t, "page", env, file) })
	}
}

// TestElementInChromium runs page/configured/element.mjs: <statuswire-run> in a page of another
// origin. It also saves screenshots.
func TestElementInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	runElementTests(t, "element.mjs")
}

// elementAccessTests are the files that test who may see and do what. The others test how a run is drawn.
var elementAccessTests = []string{"element.mjs", "element-user.mjs", "share.mjs"}

// runElementTests runs files of page/configured with each kind of directory. CI has time for the second
// kind only in elementAccessTests.
func runElementTests(t *testing.T, files ...string) {
	needClient(t)
	for _, file := range files {
		t.Run(file, func(t *testing.T) {
			run := func(t *testing.T, d directoryKind) {
				runNodeTests(t, "page", d.env("STATUSWIRE_BIN="+binary(t)), "configured/"+file)
			}
			if os.Getenv("STATUSWIRE_SHORT") != "" && !slices.Contains(elementAccessTests, file) {
				run(t, builtInDirectory)
			} else {
				withEachDirectory(t, run)
			}
		})
	}
}

// TestElementShowsTheWholeRun runs page/configured/element-run.mjs: statuses, details, times,
// results and Markdown, and pages that move the element or have shortcuts.
func TestElementShowsTheWholeRun(t *testing.T) {
	t.Parallel() // mostly idle
	runElementTests(t, "element-run.mjs")
}

// TestLogsAndLinksInChromium runs the tests of logs, retries and Markdown, of the manual's script tag
// during an outage, and of a read-only link's page. It also saves screenshots.
func TestLogsAndLinksInChromium(t *testing.T) {
	t.Parallel() // mostly idle
	runElementTests(t, "element-log.mjs", "element-search.mjs", "element-retry.mjs", "element-stop.mjs",
		"element-markdown.mjs", "element-loading.mjs",
		"share.mjs", "share-terms.mjs")
}

// TestElementActsForThePersonAtTheScreen runs page/configured/element-user.mjs, in which the page's
// user changes, and element-clicks.mjs, in which buttons appear and move under the pointer.
func TestElementActsForThePersonAtTheScreen(t *testing.T) {
	t.Parallel() // mostly idle
	runElementTests(t, "element-user.mjs", "element-clicks.mjs")
}

// TestPageErrorStates runs page/configured/trouble.mjs, which checks what the page shows for
// server, network, token and limit errors. It also saves screenshots.
func TestPageErrorStates(t *testing.T) {
	t.Parallel() // mostly idle
	needClient(t)
	runNodeTests(t, "page", []string{"STATUSWIRE_BIN=" + binary(t)}, "configured/trouble.mjs")
}
