// Package state holds the rules of runs. Decide takes a record, a request and the time, and
// returns the next record, its event and the reply. Clock says when a timeout is due.
//
// The package performs no I/O and reads no clock. Package runs stores and publishes what it
// returns, and its package comment draws the states.
package state
