//go:build compat

package compat

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var update = flag.Bool("update", false, "rewrite the listings of the public APIs")

// checkListing compares a library's API with its committed listing. advice says how to avoid an addition.
func checkListing(t *testing.T, file string, current []string, advice string) {
	t.Helper()
	if *update {
		testkit.Must(t, os.WriteFile(file, []byte(strings.Join(current, "\n")+"\n"), 0o644))
	}
	listed := linesOf(readFile(t, file))
	var diff strings.Builder
	for _, line := range missingFrom(current, listed) {
		fmt.Fprintln(&diff, "-", line)
	}
	for _, line := range missingFrom(listed, current) {
		fmt.Fprintln(&diff, "+", line)
	}
	if diff.Len() > 0 {
		t.Errorf("the public API differs from test/compat/%s:\n%s%s If the change is deliberate, run this and commit the result:\n"+
			"go test -tags compat ./test/compat -run %s -update", file, &diff, advice, t.Name())
	}
}

// linesOf returns the lines that are not empty.
func linesOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}
