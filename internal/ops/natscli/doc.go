// Package natscli writes nats CLI contexts into the data directory. Each holds this server's
// address and the key to connect with.
package natscli
