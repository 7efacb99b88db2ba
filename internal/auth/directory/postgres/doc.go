// Package postgres reads conversation access from the application's PostgreSQL database.
//
// The operator supplies the queries, with the user and the conversation as parameters. Each
// runs in a read-only transaction that is rolled back, and leaves no session state, so the
// database may be behind a pooler in transaction mode (transaction.go). A returned row grants
// access, unless the query also returns one for unknown ids (decide.go).
//
// Changes arrive by LISTEN on a separate connection, which is verified with a test notification
// (listen.go). They only make a change take effect sooner.
//
// Start tolerates a database that is down, but fails if a query cannot be prepared, or if the
// database fails the TLS check (tls.go).
package postgres
