//go:build !linux

package bench

import (
	"context"
	"errors"
)

var errLinuxOnly = errors.New("the benchmarks require Linux: they use epoll and another process's CPU clock")

// Run requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func Run(context.Context, Options) (Report, error) { return Report{}, errLinuxOnly }

// Replay requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func Replay(context.Context, ReplayOptions) (ReplayReport, error) {
	return ReplayReport{}, errLinuxOnly
}

// RunStore requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunStore(context.Context, StoreOptions) (StoreReport, error) { return nil, errLinuxOnly }

// RunStorm requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunStorm(context.Context, StormOptions) (StormReport, error) { return StormReport{}, errLinuxOnly }

// RunIdle requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunIdle(context.Context, IdleOptions) (IdleReport, error) { return IdleReport{}, errLinuxOnly }

// RunJunk requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunJunk(context.Context, JunkOptions) (JunkReport, error) { return JunkReport{}, errLinuxOnly }

// RunPublish requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunPublish(context.Context, Options) (Report, error) { return Report{}, errLinuxOnly }

// RunFeed requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunFeed(context.Context, FeedOptions) (FeedReport, error) { return FeedReport{}, errLinuxOnly }

// Serve requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func Serve([]string) error { return errLinuxOnly }

// RunSiege requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunSiege(context.Context, SiegeOptions) (SiegeReport, error) { return SiegeReport{}, errLinuxOnly }

// RunDirectory requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunDirectory(context.Context, DirectoryOptions) (DirectoryReport, error) {
	return DirectoryReport{}, errLinuxOnly
}

// RunCluster requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunCluster(context.Context, ClusterOptions) (ClusterReport, error) {
	return ClusterReport{}, errLinuxOnly
}

// RunConsole requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunConsole(context.Context, ConsoleOptions) (ConsoleReport, error) {
	return ConsoleReport{}, errLinuxOnly
}

// RunRuns requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunRuns(context.Context, RunsOptions) (RunsReport, error) { return RunsReport{}, errLinuxOnly }

// RunTracing requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunTracing(context.Context, Options) (TracingReport, error) {
	return TracingReport{}, errLinuxOnly
}

// RunOverload requires Linux.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RunOverload(context.Context, OverloadOptions) (OverloadReport, error) { return nil, errLinuxOnly }
