// Package revocation stores blocked users and tokens revoked before their expiry. It also has the
// records of read-only links, by which those can be found and ended, and of removals that a
// restore must keep.
//
// authcallout checks the list at each login, after verifying the token. internal/auth/access
// rechecks connected clients when the list changes.
//
// Entries are stored by user or token in a JetStream key-value bucket, which
// internal/store/kvcache mirrors in memory on every node. Expired entries are removed.
package revocation
