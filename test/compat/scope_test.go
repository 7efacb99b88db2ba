//go:build compat

package compat

import (
	"flag"
	"slices"
	"testing"
)

var allPrograms = flag.Bool("all-programs", false, "also run the programs and test suites that CI leaves to make test-release")

// leftToTestRelease names the releases whose slower programs CI does not run, so that it stays within an
// hour: those of their manuals, examples, npm clients and test suites. CI checks the data and the APIs
// of every release.
var leftToTestRelease = []string{"3b1b47a", "db59649", "59c6670", "5a9b1c9", "118e086e"}

// releasesInScope is releasesSince without leftToTestRelease, unless -all-programs is set.
func releasesInScope(first string) []*release {
	return slices.DeleteFunc(slices.Clone(releasesSince(first)), func(r *release) bool {
		return !*allPrograms && slices.Contains(leftToTestRelease, r.Name)
	})
}

// forEachReleaseInScope runs check for each of releasesInScope, as parallel subtests.
func forEachReleaseInScope(t *testing.T, first string, check func(*testing.T, *release)) {
	forEachOf(t, releasesInScope(first), check)
}
