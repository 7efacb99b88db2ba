// Package streams creates streams and buckets, or updates existing ones. internal/store/engine
// defines their names and settings. How changed settings apply depends on the deployment:
//
//	standalone   The server's settings apply. A lower limit that would delete stored
//	             data is rejected, unless shrinking is allowed.
//	cluster      The last node to start may have an outdated file, so neither limits nor
//	             replicas are lowered unless shrinking is allowed. A value that cannot be
//	             raised yet does not prevent the node from starting.
//
// It also keeps one conversation from pushing the others out of the stream STATUS (trimmer.go).
package streams
