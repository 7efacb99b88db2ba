// Package kv is the built-in directory. It stores each conversation as JSON under its id in a
// JetStream key-value bucket; `nats kv get directory c1` shows one.
//
// internal/store/kvcache mirrors the bucket in memory, so lookups need no round trip and a new
// conversation accepts statuses at once on the node that created it.
//
// An invalid entry is logged by key, never by value, and treated as unknown.
package kv
