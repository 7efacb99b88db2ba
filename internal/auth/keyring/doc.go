// Package keyring stores named keys. In addition to the built-in keys in DIR/keys, they let
// operators, viewers, services and responders connect to the NATS server, and identify them
// in the audit. `statuswire key` creates and revokes them at run time.
//
// Only public keys are stored. The CLI generates and keeps the seed; its holder signs the
// server's nonce, and authcallout looks up the public key.
//
// Keys are stored by name in a JetStream key-value bucket, which internal/store/kvcache
// mirrors in memory on every node.
package keyring
