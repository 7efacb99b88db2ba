// Package session holds the types that the gateway and authcallout share, so that neither
// imports the other: the registry of logins that await a decision, the grant (a signed user
// JWT with compiled permissions), and the connection reports for operators (inspect.go).
package session
