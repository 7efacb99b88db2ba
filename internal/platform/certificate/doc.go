// Package certificate loads a TLS key pair and reloads it when the files change (ADR 0059).
//
// The files are polled rather than watched: Kubernetes updates a mounted directory by swapping
// a symlink above it, and the two files are written one after the other. If they are unreadable
// or do not match, the current pair stays in use.
package certificate
