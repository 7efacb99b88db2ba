// Package limit declares the limits on clients (table.go) and implements rate and concurrency
// limiters.
//
// The limiters do no I/O and read no clock: each takes an event and the time and returns a Result.
// The gateway turns a rejection into a client error (internal/protocol/clienterr).
//
//	Meter       per connection: subscriptions, categories, operations per second
//	FrameMeter  per connection: WebSocket frames without an operation, per second
//	Changes     per user on this node: subscription changes per minute
//	Counters    concurrent count by key: connections of a user or an address
//	Windows     count per time window by key: failed logins, grant changes
//	Rates       rate by key: upgrades per address
//	Rate        global rate: upgrades
//	Allowance   bytes by key: replies to a user, followed by a cool-down
//
// Meter and FrameMeter belong to one connection and have no lock. The others are safe for
// concurrent use.
//
// # Checking a SUB
//
// A SUB that one limit rejects must not count against another, so the order is:
//
//	v := meter.Sub(op)                    // refused: nothing was counted
//	v = changes.Sub(now, subject)         // refused: meter.Unsub(op)
//	…                                     // UNSUB: meter.Unsub(op), changes.Unsub(now, subject)
//
// # Dry run
//
// A Rule in dry-run mode counts as usual and fills in the Result, but Refused is false.
// Operations that it lets through are counted too, so Used may exceed Limit.
//
// # Time
//
// now should be monotonic. A value older than one already seen, as from another goroutine, is
// treated as the newest value seen.
package limit
