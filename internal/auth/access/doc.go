// Package access tracks the grant of each token on this node, from login to expiry.
//
// Login pre-validates the token and reuses its grant, or requests one from the Authorizer. All
// clients that use a token share its grant. The grant is replaced as a whole when a client
// joins another conversation (Join), shortly before it expires, when access changes (Changed)
// and when an operator drops it (InvalidateGrants). If it cannot be renewed, its clients are
// closed. With an external directory, its conversations are also confirmed while they are in use
// (confirm.go).
//
// The package makes no authorization decisions: grants come from the user JWTs that the auth
// callout signs. The gateway calls it, and it reaches clients through the Client interface.
package access
