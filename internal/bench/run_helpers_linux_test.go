package bench_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/statuswire/statuswire/internal/bench"
)

// TestMain lets the test binary act as the helper processes, as the bench command does.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		if err := bench.Serve(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	code := m.Run()
	_ = os.RemoveAll(buildDir)
	os.Exit(code)
}

// buildDir holds the Statuswire binary that all tests share. TestMain removes it.
var buildDir string
