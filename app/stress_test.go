//go:build load

package app_test

import (
	"testing"
	"time"
)

// These tests measure real time, so the build tag keeps them out of `go test ./...`.

// The margin is small enough to fail if slow headers are caught only by the body deadline.
func TestStressSlowConnectionsAreClosedOnTime(t *testing.T) {
	testSlowConnections(t, 4*time.Second)
}

// During a shutdown, net/http closes such connections by itself once they are 5 s old.
func TestStressSilentConnectionsDoNotDelayStop(t *testing.T) {
	testStopWithSilentConnections(t, 2*time.Second)
}
