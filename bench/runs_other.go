//go:build !linux

package bench

import "context"

// RunRuns is for Linux only.
func RunRuns(context.Context, RunsOptions) (RunsReport, error) { return RunsReport{}, errLinuxOnly }
