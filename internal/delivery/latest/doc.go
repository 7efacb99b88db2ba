// Package latest serves the feed with the last status of each of a user's conversations.
//
//	stream ─▶ upstream ─▶ Hub ─▶ Feed ─▶ Sink
//	                       ▲      │
//	directory changes ─────┘      └─▶ Directory, Stream
//
// While any feed is open, the node has one subscription to all statuses (upstream.go). The Hub
// passes each status to the feeds that contain its conversation. A feed conflates them
// (feed.go), and its goroutine keeps the set of conversations current (refresh.go, check.go).
// A status is kept in memory only until it is sent.
//
// Each entry also has a title, a preview and the open runs, which the Hub fetches from the owner
// of the runs after a run's event or delta, and on Hub.RunsChanged (summary.go). A user with more
// conversations than fit gets those that wait or are active (ranking.go).
//
// If tokens give access to conversations, a feed follows the claim of its client's current token
// (claimed.go).
//
// A directory change immediately pauses the affected conversations. Their statuses are sent
// once the directory has confirmed access, and dropped otherwise. With an external directory, a
// conversation is also paused when it has something to send and its last check is too old.
//
// Locks are taken in the order Hub.mu, Feed.mu, and then those of the Sink and the storedIndex.
package latest
