// Package quorum watches whether a cluster can store: whether a stream has a leader that
// hears from a majority of the servers which hold it.
//
//	stores ──▶ silent for Options.After ──▶ lost ──▶ stores
//
// An election takes the cluster some seconds, in which nothing is stored and nobody is
// answered (nats-server 2.15.2). Who publishes is told at once, to try again; who changes
// something waits, unless too few servers are there. That a server is not ready is said only
// when it lasts longer than any election.
package quorum
