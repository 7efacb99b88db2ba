// Package powercut finds out at startup whether acknowledged writes may have been lost, and then
// gives the status stream a new epoch, because it would otherwise reuse sequences that clients
// have seen (ADR 0012). A killed process loses nothing: the kernel still has its writes.
//
// Two files are in the store directory from the start of a server until its clean stop:
//
//	running.json   synced: the machine's boot id, and the identity of this very file
//	running.seq    never synced: the highest sequence that this node knows of
//
// Writes may be lost if the machine has booted since, if the files are copies, or if running.seq
// is gone. They are lost if the stream ends before that sequence. legacy.go covers data from
// releases that wrote neither file, and cluster.go decides whether other replicas have the writes.
// copies.go covers a copy that was taken after a clean stop.
package powercut
