// Package dist tests the files in deploy/ (tag deploy, make test-deploy) and the release
// files in dist/ (tags deploy and dist, make test-dist).
package dist
