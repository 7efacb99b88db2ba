// Package compat checks the current code against every release: programs written against
// a release keep working, and data stored by a release opens whole (docs/how-to/upgrade.md).
//
// The tests have the build tag compat; `make test-compat` runs them. Each release is
// built from git history and cached under .tools/compat. To add one, append it to the
// list in releases_test.go.
package compat
