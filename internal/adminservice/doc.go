// Package adminservice implements the NATS micro service "admin". Package admin describes its
// endpoints and has their messages, and package adminhttp offers them over HTTP.
//
// # Concurrency and clusters
//
// Each endpoint handles one request at a time, with a timeout. The node that the caller is
// connected to replies, and other nodes see a change within milliseconds. Sessions,
// subscribers and why cover all nodes. A node that does not reply within a second is listed
// in "silent" and left out of the result.
//
// # Deletion
//
// Delete first removes the directory entry, which stops new publishes and joins. It then has
// every node discard the statuses that wait, and purges status.<id>.* from the stream. A node that
// does not confirm can still store some, so delete waits for Options.Settle and purges again
// until nothing is left; "purged" is the total. A status stored even later is unreadable, and the
// directory purges again before it reuses an id. If the purge fails, retry the delete. ADR 0039
// explains why a purge cannot harm a new conversation with the same id.
package adminservice
