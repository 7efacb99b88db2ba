// Package limitsync applies the per-user and per-address limits across a cluster. Each node
// publishes its counts through internal/cluster/peers and adds those of the others to its
// limiters.
//
//	gateway ──local changes──▶ Syncer ──peers.tell.tally──▶ every other Syncer ──▶ its limits
//
// Connection counts and failed logins are published at once, subscription changes once a
// second. No node waits for another, so a user who connects to all nodes at the same moment can
// exceed the limit by a connection or two.
//
// # Lost messages
//
// Messages are numbered and carry absolute connection counts. A node that detects a gap, or
// joins later, requests the full counts and has them within a second. The connections of a node
// that is silent for three seconds no longer count. Lost failed logins and changes are not
// recovered.
package limitsync
