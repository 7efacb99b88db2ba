// Package e2e holds the end-to-end tests. They use the built binary, the public clients, the
// nats CLI and the page in a browser, and read the server's addresses from DIR/endpoints.json.
// FuzzLifecycle is the exception: it runs the app in process, and compares it with a model.
//
// The tests in basics_test.go need only Go. The others have a build tag, which
// docs/contributing/tests.md describes. Helpers that serve several tags have none.
package e2e
