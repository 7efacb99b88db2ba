// Package dist tests the alerts and the dashboard (tag monitoring), the other files in deploy/ (tag
// deploy) and the release files in dist/ (tag dist). `make test-TAG` runs each group.
package dist
