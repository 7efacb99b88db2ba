// Package revocation stores blocked users and tokens revoked before their expiry.
//
// authcallout checks the list at each login, after verifying the token. internal/auth/access
// rechecks connected clients when the list changes.
//
// Entries are stored by user or token in a JetStream key-value bucket, which
// internal/store/kvcache mirrors in memory on every node. Expired entries are removed.
package revocation
