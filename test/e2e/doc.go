// Package e2e holds the end-to-end tests. They use the built binary, the public clients, the
// nats CLI and the page in a browser, and read the server's addresses from DIR/endpoints.json.
//
// FuzzLifecycle is the exception: it runs the app in process and needs only Go. It drives many
// connections and compares the results with a model.
package e2e
