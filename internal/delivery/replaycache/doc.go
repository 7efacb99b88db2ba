// Package replaycache keeps the newest statuses of many topics in bounded memory, so that
// reconnecting clients need not read the stream. Package topic fills and invalidates it.
//
//	newest ◀── Add ── a topic's Tail: 12 13 15 │ evicted up to 11
//	                                           ▼
//	After(query): everything after the position, or "not covered": read the stream
//
// A Tail answers only if it has every status that passed its topic after the position.
// Begin sets the start of the range it covers, and each eviction advances it.
//
// Each Tail has a size limit, and the tails of a Store share another. When Over reports
// that the shared limit is exceeded, the owner closes unused tails or calls DropOldest.
package replaycache
