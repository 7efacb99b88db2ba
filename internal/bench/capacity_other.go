//go:build !linux

package bench

import "context"

// RunCapacity requires Linux.
func RunCapacity(context.Context, CapacityOptions) (CapacityReport, error) {
	return CapacityReport{}, errLinuxOnly
}
