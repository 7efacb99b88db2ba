// Package powercut decides what a start means for the data that it finds (ADR 0012).
//
// It appends the start to the status stream's list of starts, by which clients' positions are judged
// (start.go). It also records when acknowledged writes may have been lost, so that open runs fail. A killed
// process loses nothing, because the kernel still has its writes. Nor does a power cut, if replies
// waited for the disk.
//
// Two files are in the store directory from the start of a server until its clean stop:
//
//	running.json   synced: the machine's boot id, the settings for syncs, and the identity of this very file
//	running.seq    never synced: the highest sequence that this node knows of
//
// Unsynced writes may be lost if the machine has booted since, or if running.seq is gone. Any writes may
// be lost if the files are copies, or if the stream ends before that sequence without a reboot.
//
//	copies.go      a copy that was taken after a clean stop
//	cluster.go     whether other replicas have the writes, and which node appends the start
//	stamps.go      a node of a cluster whose disk is an old copy
//	legacy.go      data from releases that wrote neither file
package powercut
