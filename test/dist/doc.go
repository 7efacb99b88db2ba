// Package dist tests the files in deploy/ (tag e2e, make test-deploy) and the release
// files in dist/ (tags e2e and dist, make test-dist).
package dist
