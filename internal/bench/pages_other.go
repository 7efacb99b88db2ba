//go:build !linux

package bench

import "context"

// RunPages requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunPages(context.Context, PagesOptions) (PagesReport, error) {
	return PagesReport{}, errLinuxOnly
}
