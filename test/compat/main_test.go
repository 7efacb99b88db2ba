//go:build compat

package compat

import (
	"os"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	// Most CPU time goes to short-lived Go processes: servers, commands, the compiler and the
	// linker. They need less with fewer collections, and no test here measures memory.
	if err := os.Setenv("GOGC", "400"); err != nil {
		panic(err)
	}
	// make test has the same flags, so the current packages and their dependencies come from the build cache.
	flags, err := output(".", "go", "env", "GOFLAGS")
	if err != nil {
		panic(err)
	}
	flags = strings.TrimSpace(flags) + " '-gcflags=" + modulePath + "/...=-l -dwarf=false'"
	if err := os.Setenv("GOFLAGS", flags); err != nil {
		panic(err)
	}
	m.Run()
}
