// Package replaycache keeps the newest statuses of many topics in bounded memory, so that
// reconnecting clients and reloaded pages need not read the stream. Package topic fills and invalidates it.
//
//	Add ──▶ a topic's Cache: 12 13 15     (evicted up to 11)
//	                 │
//	                 ▼
//	After(query): everything after the position, or "not covered": read the stream
//
// A Cache serves a query only if it has every status that its topic accepted after the
// position. Reset sets the start of the range that it covers, each eviction advances it, and
// Extend moves it back with what a history has read (history.go).
//
// Each Cache has a size limit, and the caches of a Store share another. When OverLimit reports
// that the shared limit is exceeded, the owner closes unused caches or calls DropOldest.
package replaycache
