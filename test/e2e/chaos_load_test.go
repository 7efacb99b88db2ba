//go:build load

package e2e

import "testing"

// TestChaosWithLittleRetention drops statuses while clients are disconnected. Every missed
// status must be covered by a reported gap.
func TestChaosWithLittleRetention(t *testing.T) { runChaos(t, chaosLowRetention) }
