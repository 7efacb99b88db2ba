// Package repo_test checks the rules that apply to the whole repository.
package repo_test

import (
	"log"
	"os"
	"testing"
)

// The tests name files by their path from the root.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
