//go:build !linux

package bench

import "context"

// RunRunRecovery requires Linux.
func RunRunRecovery(context.Context, RunRecoveryOptions) (RunRecoveryReport, error) {
	return RunRecoveryReport{}, errLinuxOnly
}
