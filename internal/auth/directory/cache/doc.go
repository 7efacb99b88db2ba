// Package cache remembers what a team's own directory has said, so that a status or a
// SUB does not cost a query, and a directory that is slow or away holds up nobody who
// need not ask.
//
//	                   ┌── answers: until a change is heard
//	Admits             │
//	Categories ──▶ Directory ──▶ one question at a time of each kind ──▶ Source
//	                   ▲                                                   │
//	                   └────────────── Changed, Hearing ◀──────────────────┘
//
// A yes about a user is believed as long as changes are heard (Options.Heard at most),
// and else briefly (Options.Unheard). A no is believed briefly (Options.Negative): a
// change that lets somebody in is heard, or asked for again soon. When the source does
// not answer, an older yes holds for Options.LastGood, which is no time at all unless
// somebody says so: access fails closed. Whether a conversation exists decides only
// what services may publish, so there an older answer is given at once, for
// Options.Known, while a newer one is asked for.
//
// What was said before a change is never believed after it, also when the answer comes
// later than the change.
package cache
