// Package identity authenticates clients: it verifies the token sent with CONNECT and returns
// the user and the token's expiry. Keys come from files or key sets, parsed by package jwk.
//
// Access to conversations is the directory's job; authcallout combines the two. The error for
// a rejected token is a fixed text that contains no part of the token, so it is safe to log,
// audit and send to the client.
package identity
