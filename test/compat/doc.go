// Package compat checks the current code against every release: programs written for a release
// keep working, and data stored by a release opens without loss (docs/how-to/upgrade.md).
//
// The tests have the build tag compat; `make test-compat` runs them. Each release is built from
// git history and cached under statuswire/compat in os.UserCacheDir, which is safe to delete.
// docs/contributing/releases.md says how to add a release. The tests that need helm also have the
// build tag deploy, and their names start with TestHelm.
package compat
