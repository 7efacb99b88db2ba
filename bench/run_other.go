//go:build !linux

package bench

import (
	"context"
	"errors"
)

var errLinuxOnly = errors.New("the benchmarks require Linux: they use epoll and another process's CPU clock")

// Run is for Linux only.
func Run(context.Context, Options) (Report, error) { return Report{}, errLinuxOnly }

// Replay is for Linux only.
func Replay(context.Context, ReplayOptions) (ReplayReport, error) {
	return ReplayReport{}, errLinuxOnly
}

// RunStore is for Linux only.
func RunStore(context.Context, StoreOptions) (StoreReport, error) { return nil, errLinuxOnly }

// RunStorm is for Linux only.
func RunStorm(context.Context, StormOptions) (StormReport, error) { return StormReport{}, errLinuxOnly }

// RunIdle is for Linux only.
func RunIdle(context.Context, IdleOptions) (IdleReport, error) { return IdleReport{}, errLinuxOnly }

// RunJunk is for Linux only.
func RunJunk(context.Context, JunkOptions) (JunkReport, error) { return JunkReport{}, errLinuxOnly }

// RunPublish is for Linux only.
func RunPublish(context.Context, Options) (Report, error) { return Report{}, errLinuxOnly }

// RunFeed is for Linux only.
func RunFeed(context.Context, FeedOptions) (FeedReport, error) { return FeedReport{}, errLinuxOnly }

// Serve is for Linux only.
func Serve([]string) error { return errLinuxOnly }

// RunSiege is for Linux only.
func RunSiege(context.Context, SiegeOptions) (SiegeReport, error) { return SiegeReport{}, errLinuxOnly }

// RunDirectory is for Linux only.
func RunDirectory(context.Context, DirectoryOptions) (DirectoryReport, error) {
	return DirectoryReport{}, errLinuxOnly
}

// RunCluster is for Linux only.
func RunCluster(context.Context, ClusterOptions) (ClusterReport, error) {
	return ClusterReport{}, errLinuxOnly
}
