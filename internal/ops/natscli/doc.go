// Package natscli keeps the contexts of the nats CLI below the data folder: with which
// address and which key it connects to this server.
package natscli
