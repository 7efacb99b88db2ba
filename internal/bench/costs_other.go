//go:build !linux

package bench

import "context"

// RunCosts requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunCosts(context.Context, CostsOptions) (CostsReport, error) {
	return CostsReport{}, errLinuxOnly
}
