//go:build !linux

package bench

import "context"

// RunCapacity requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunCapacity(context.Context, CapacityOptions) (CapacityReport, error) {
	return CapacityReport{}, errLinuxOnly
}
