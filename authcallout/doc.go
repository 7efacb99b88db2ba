// Package authcallout authorizes client connections. The result is a signed user JWT (the
// grant) or a denial. The gateway calls Decide in process, or nats-server sends an auth
// callout request on $SYS.REQ.USER.AUTH (NATS ADR-26) before it accepts a connection.
//
// This package is part of the server, and its API may change in any release. Run the server with
// package app.
//
// Both paths share one queue. A worker looks up the pending login (internal/auth/session),
// verifies the token (Verifier), checks access (Directory) and signs the grant.
//
// The gateway registers each auth callout connection under its server id and client id.
// The callout reads the requested access from that entry and stores its decision there before
// it replies, because nats-server itself reports only "Authorization Violation".
//
// There is no queue group. Each callout serves only its own server, because only its process
// has the registry entry. A request without an entry did not come through the gateway and is
// denied, unless it is the login of a named key (internal/auth/keyring).
package authcallout
