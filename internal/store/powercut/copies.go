package powercut

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
)

// A copy of a cleanly stopped store is complete if it was moved, and lacks writes if the original
// ran again. Its files are the same in both cases. Only a client of that later run can tell, by its epoch.

const (
	// stoppedFile is the marker after a clean stop. The rename keeps the file's identity.
	stoppedFile = "stopped.json"

	reasonRestored = "a client has a position from a start that this data does not know, so the data is an older copy"
)

// isStoppedCopy reports whether the store directory was copied after its last clean stop. It
// cannot recognize a snapshot of a whole file system.
func (g *Guard) isStoppedCopy() bool {
	path := g.path(stoppedFile)
	m, _ := readMarker(path) // without it, the directory counts as the original
	return m != nil && m.isCopy(path)
}

// retireMarker records a clean stop.
func (g *Guard) retireMarker() error {
	err := os.Rename(g.path(markerFile), g.path(stoppedFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // on a full disk, a new name may not fit
		return os.Remove(g.path(markerFile))
	}
	return err
}

// ObserveUnlisted takes a client's epoch that starts lacks. It does not block, and must follow Check.
func (g *Guard) ObserveUnlisted(epoch string, starts *streampos.Starts) {
	_, restored, ok := starts.Undid(epoch, g.key)
	if !ok || restored.UnixNano() <= g.recordedCopy.Load() {
		return
	}
	select {
	case g.unlisted <- epoch:
	default: // another one is waiting, and a client repeats a rejected request
	}
}

// WatchForCopy records a loss when ObserveUnlisted has proved one, and then calls onLoss. It returns when ctx ends.
func (g *Guard) WatchForCopy(ctx context.Context, onLoss func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case epoch := <-g.unlisted:
			isNews, err := g.recordCopy(ctx, epoch)
			if err != nil {
				g.opts.Logger.Warn("cannot record that acknowledged writes were lost", "reason", reasonRestored, "error", err)
			}
			if isNews {
				onLoss()
			}
		}
	}
}

// recordCopy dates the loss at the copy's first start, so that a client that returns late does not fail
// the runs that have begun since.
func (g *Guard) recordCopy(ctx context.Context, epoch string) (isNews bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, annotateTimeout)
	defer cancel()
	s, err := g.opts.Stream.Current(ctx)
	if err != nil {
		return false, err
	}
	marked, restored, ok := s.starts().Undid(epoch, g.key)
	if !ok {
		return false, nil
	}
	if isNews = restored.After(history.WritesLostAt(s.Metadata)); isNews {
		metadata := history.WithStarts(nil, marked)
		metadata[history.MetadataWritesLostAt] = restored.Format(time.RFC3339Nano)
		if err := g.opts.Stream.Annotate(ctx, s.epoch(), metadata); err != nil {
			return false, err
		}
		g.warnOfLoss(reasonRestored, s)
	}
	g.recordedCopy.Store(restored.UnixNano())
	return isNews, nil
}
