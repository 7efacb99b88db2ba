// Package directory defines the types shared by all conversation directories: the conversation
// with its owner, members and custom categories, the errors, and the change notification.
//
// The implementations are in subpackages: kv is built in, and httpsource, natssource and
// postgres query external systems. They run the suites in internal/testutil/directorytest.
// tokenclaim takes access from the users' tokens instead.
// Callers declare the interfaces they need: authcallout, intake and edge look up
// conversations, admin writes them, and the gateway listens for changes.
package directory
