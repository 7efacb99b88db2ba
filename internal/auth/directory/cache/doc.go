// Package cache caches the replies of an external directory (Source), so that a status or a SUB
// needs no query and a slow directory delays only cache misses. Concurrent identical lookups
// share one request. The source invalidates entries through Changed.
//
// A yes is cached for Options.Positive, whether or not the source reports changes, and a denial for
// Options.Negative. If the source fails, an expired positive decision is used for Options.LastGood,
// which is zero by default: access fails closed. Whether a conversation exists affects only
// publishing, so a stale reply is served for Options.Known while the source is slow or down.
//
// A reply to a request sent before a change is never trusted after that change, even if the
// reply arrives later.
package cache
