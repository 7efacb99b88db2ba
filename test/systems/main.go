//go:build release

// Command systems type-checks and vets the module, tests included, for other platforms.
//
//	GOFLAGS=-tags=release go run ./test/systems darwin-arm64 windows-amd64
//
// Build tags come from GOFLAGS. It is much faster than `go vet` for each platform, which compiles every dependency.
package main

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/packages"
)

func main() {
	found := 0
	for _, system := range os.Args[1:] {
		n, err := check(system)
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", system, err)
			os.Exit(1)
		}
		found += n
	}
	os.Exit(min(found, 1))
}

// check prints the problems for one platform, written GOOS-GOARCH, and returns their number.
func check(system string) (found int, err error) {
	goos, goarch, ok := strings.Cut(system, "-")
	if !ok {
		return 0, fmt.Errorf("invalid platform: use GOOS-GOARCH, such as linux-arm64")
	}
	all, err := packages.Load(&packages.Config{
		Mode:  packages.LoadAllSyntax | packages.NeedModule,
		Tests: true,
		Env:   append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"),
	}, "./...")
	if err != nil {
		return 0, err
	}
	if n := packages.PrintErrors(all); n > 0 {
		return n, nil
	}
	graph, err := checker.Analyze(vet.Suite, all, nil)
	if err != nil {
		return 0, err
	}
	for _, act := range graph.Roots {
		if act.Err != nil {
			return found, fmt.Errorf("%s: %w", act, act.Err)
		}
		for _, d := range act.Diagnostics {
			fmt.Fprintf(os.Stderr, "%s: %s: %s\n", system, act.Package.Fset.Position(d.Pos), d.Message)
			found++
		}
	}
	return found, nil
}
