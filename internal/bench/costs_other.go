//go:build !linux

package bench

import "context"

// RunCosts requires Linux.
func RunCosts(context.Context, CostsOptions) (CostsReport, error) {
	return CostsReport{}, errLinuxOnly
}
