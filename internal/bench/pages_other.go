//go:build !linux

package bench

import "context"

// RunPages requires Linux.
func RunPages(context.Context, PagesOptions) (PagesReport, error) {
	return PagesReport{}, errLinuxOnly
}
