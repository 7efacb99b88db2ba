package journal

import "context"

// Disk is what a Store needs from the disks that have the streams.
type Disk struct {
	// Commit returns when the writes that a stream has acknowledged would survive a power cut.
	Commit func(ctx context.Context, stream string) error
	// CommitsStatuses is false if statuses and deltas do not wait for Commit.
	CommitsStatuses bool
	// CheckPurge returns an error if the disk is too full to purge the messages of RUNS that match the filter.
	CheckPurge func(filter string) error
}

// CommitRuns returns when the earlier writes to RUNS are on disk. Concurrent calls share a sync.
func (s *Store) CommitRuns(ctx context.Context) error { return s.commit(ctx, streamRuns) }

// CommitStatuses is CommitRuns for STATUS, if statuses wait for the disk.
func (s *Store) CommitStatuses(ctx context.Context) error {
	if !s.disk.CommitsStatuses {
		return nil
	}
	return s.commit(ctx, streamStatus)
}

// CommitEntries is CommitRuns after WriteEntries, if deltas wait for the disk.
func (s *Store) CommitEntries(ctx context.Context) error {
	if !s.disk.CommitsStatuses {
		return nil
	}
	return s.CommitRuns(ctx)
}

func (s *Store) commit(ctx context.Context, stream string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	return s.disk.Commit(ctx, stream)
}
