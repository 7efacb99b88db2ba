//go:build !linux

package bench

import (
	"context"
	"errors"
)

var errLinuxOnly = errors.New("the benchmarks require Linux: they use epoll and another process's CPU clock")

// Run requires Linux.
func Run(context.Context, Options) (Report, error) { return Report{}, errLinuxOnly }

// Replay requires Linux.
func Replay(context.Context, ReplayOptions) (ReplayReport, error) {
	return ReplayReport{}, errLinuxOnly
}

// RunStore requires Linux.
func RunStore(context.Context, StoreOptions) (StoreReport, error) { return nil, errLinuxOnly }

// RunStorm requires Linux.
func RunStorm(context.Context, StormOptions) (StormReport, error) { return StormReport{}, errLinuxOnly }

// RunIdle requires Linux.
func RunIdle(context.Context, IdleOptions) (IdleReport, error) { return IdleReport{}, errLinuxOnly }

// RunJunk requires Linux.
func RunJunk(context.Context, JunkOptions) (JunkReport, error) { return JunkReport{}, errLinuxOnly }

// RunPublish requires Linux.
func RunPublish(context.Context, Options) (Report, error) { return Report{}, errLinuxOnly }

// RunFeed requires Linux.
func RunFeed(context.Context, FeedOptions) (FeedReport, error) { return FeedReport{}, errLinuxOnly }

// Serve requires Linux.
func Serve([]string) error { return errLinuxOnly }

// RunSiege requires Linux.
func RunSiege(context.Context, SiegeOptions) (SiegeReport, error) { return SiegeReport{}, errLinuxOnly }

// RunDirectory requires Linux.
func RunDirectory(context.Context, DirectoryOptions) (DirectoryReport, error) {
	return DirectoryReport{}, errLinuxOnly
}

// RunCluster requires Linux.
func RunCluster(context.Context, ClusterOptions) (ClusterReport, error) {
	return ClusterReport{}, errLinuxOnly
}

// RunConsole requires Linux.
func RunConsole(context.Context, ConsoleOptions) (ConsoleReport, error) {
	return ConsoleReport{}, errLinuxOnly
}

// RunRuns requires Linux.
func RunRuns(context.Context, RunsOptions) (RunsReport, error) { return RunsReport{}, errLinuxOnly }

// RunTracing requires Linux.
func RunTracing(context.Context, Options) (TracingReport, error) {
	return TracingReport{}, errLinuxOnly
}

// RunOverload requires Linux.
func RunOverload(context.Context, OverloadOptions) (OverloadReport, error) { return nil, errLinuxOnly }
