// Package limitsync has the limits of users and addresses hold for all nodes together: each
// tells the others what it counts, and counts what they tell.
//
//	gateway ──Connections, Failed, Changed──▶ Tally ──peers.tell.tally──▶ every other Tally ──▶ its limits
//
// Connections of a user and failed logins of an address are told at once, subscription
// changes once a second. What several nodes let pass before they have heard of each other
// exceeds a limit: a connection or two, when one user opens them everywhere as fast as it
// goes. Nobody waits for another node.
//
// # Who misses something
//
// Connections are told as they are, not as they change, and messages are numbered. Who
// misses one, or has come later, says so, and is told all connections within a second. A
// node that says nothing for three seconds has none any more, whether it has ended or
// stands still. Failed logins and changes that are missed are not counted there.
package limitsync
