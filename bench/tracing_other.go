//go:build !linux

package bench

import "context"

// RunTracing is for Linux only.
func RunTracing(context.Context, Options) (TracingReport, error) {
	return TracingReport{}, errLinuxOnly
}
