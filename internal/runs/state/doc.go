// Package state holds the rules of runs. Decide takes a record, a request and the time, and
// returns the next record and its event. Record.FollowUp returns what a cancel leaves to the
// server, Clock says when a timeout is due, and Record.View is the reply.
//
// The package performs no I/O and reads no clock. Package runs stores and publishes what it
// returns, and its package comment draws the states.
package state
