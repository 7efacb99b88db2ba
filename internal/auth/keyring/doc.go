// Package keyring stores named keys. In addition to the built-in keys in DIR/keys, they let
// operators, viewers, managers, services and responders authenticate, and identify them
// in the audit. `statuswire key` creates and revokes them at run time.
//
// No secret is stored. For an nkey, the CLI generates and keeps the seed; its holder signs the
// NATS server's nonce, and authcallout looks up the public key. For a bearer key, package
// bearer compares the hash of the token in an HTTP request.
//
// Keys are stored by name in a JetStream key-value bucket, which internal/store/kvcache
// mirrors in memory on every node.
package keyring
