// Package upstream is where the messages of topics come from: for each subject, and each
// queue group on it, one subscription on the one connection, however many want it.
//
//	nats-server ──▶ shard ──▶ Feed ──▶ topic
//	                 │          └ opened with the first who joins, kept for a while
//	                 │            behind the last, for those who come back (kept.go)
//	                 └ one of a few goroutines: each feed has one, in which order is kept
//
// A Feed is a topic and its subscription. It is opened together with others that wait:
// subscribed to first, then the stream is asked how far it is (open.go), or what was
// missed as well (restore.go). The topics of one queue group share their messages
// (group.go). How many subscriptions there may be is counted here (room.go).
//
// What topics remember, for who comes back, is no authority: state.go and purge.go say
// when it does not hold.
package upstream
