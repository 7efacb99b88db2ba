// Package compat checks the current code against the releases. The data and backups of every release
// open whole. Programs that follow the latest release's manual keep working, and its nodes share a
// cluster with the current ones. See docs/contributing/compatibility.md.
//
// The tests have the build tag compat; `make test-compat` runs them. Each release is built from
// git history and cached under statuswire/compat in os.UserCacheDir, which is safe to delete.
// docs/contributing/releases.md says how to add a release. The tests that need helm also have the
// build tag deploy, and their names start with TestHelm.
package compat
