// Package postgres reads who may see which conversation from the application's PostgreSQL.
//
// The operator supplies the queries, with the user and the conversation as parameters. Each runs
// in a read-only transaction that is rolled back, and leaves no session state, so the
// database may be behind a pooler in transaction mode (transaction.go). A row means yes,
// unless the query also returns one for unknown ids (decide.go).
//
// Changes arrive by LISTEN on a separate connection, which is tested with a notification
// (listen.go). While notifications do not arrive, or queries go to a replica, open
// subscriptions are polled instead (poll.go).
//
// A database that is down at the start is waited for. A query that it cannot prepare fails
// the start.
package postgres
