//go:build !linux

package bench

import "context"

// RunRunRecovery requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunRunRecovery(context.Context, RunRecoveryOptions) (RunRecoveryReport, error) {
	return RunRecoveryReport{}, errLinuxOnly
}
