//go:build compat

package compat

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	// Most CPU time goes to short-lived Go processes: servers, commands, the compiler and the
	// linker. They need less with fewer collections, and no test here measures memory.
	if err := os.Setenv("GOGC", "400"); err != nil {
		panic(err)
	}
	m.Run()
}
