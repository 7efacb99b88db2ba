package powercut

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/store/history"
)

// verdict is what a start has to record.
type verdict struct {
	// begins is true if a new epoch begins.
	begins bool
	// doubtful is true if clients may have statuses that the stream lacks, acknowledged or not.
	doubtful bool
	// loss says why acknowledged writes may be lost, or is "".
	loss string
	// unrelated is true if another node may have used lost sequences again, so that no position can be
	// judged. The list of starts is then re-created.
	unrelated bool
}

// epochChange is a change of epoch that this process made.
type epochChange struct {
	from     State
	metadata map[string]string
}

// judgeAlone is for a standalone server.
func (g *Guard) judgeAlone(ctx context.Context) (v verdict, s State, err error) {
	s, ok := g.opts.Stream.Local()
	if !ok {
		s, err = g.opts.Stream.Current(ctx)
	}
	v = verdict{begins: true, doubtful: g.doubtful, loss: g.suspicion}
	if g.lastSeen.isAheadOf(s) || g.blocks.isAheadOf(s) {
		v.loss = reasonStreamTruncated
	}
	return v, s, err
}

// beginEpoch appends a start that follows s to the list, and syncs it.
func (g *Guard) beginEpoch(ctx context.Context, s State, v verdict) error {
	now := time.Now().UTC()
	if before := history.WritesLostAt(s.Metadata); !now.After(before) { // the clock went back
		now = before.Add(time.Millisecond)
	}
	metadata := history.WithStarts(nil, s.starts().Append(s.Last, v.doubtful || v.loss != "", now, g.key))
	if v.unrelated {
		metadata = map[string]string{history.EpochKey: history.CurrentEpoch(now, nil)}
	}
	if s.epoch() == history.CurrentEpoch(s.Created, nil) {
		metadata[history.CreatedKey] = s.epoch()
	}
	if v.loss != "" {
		metadata[history.MetadataWritesLostAt] = now.Format(time.RFC3339Nano)
	}
	if err := g.opts.Stream.Annotate(ctx, s.epoch(), metadata); err != nil {
		return fmt.Errorf("cannot begin a new epoch: %w", err)
	}
	g.change = epochChange{s, metadata}
	if err := g.opts.Stream.SyncStore(); err != nil {
		return fmt.Errorf("cannot sync the new epoch: %w", err)
	}
	if v.loss != "" {
		g.recordedLoss = true
		g.warnOfLoss(v.loss, s)
	}
	return nil
}

func (g *Guard) warnOfLoss(reason string, s State) {
	g.opts.Logger.Warn("acknowledged writes may have been lost; open runs fail, and clients that have lost statuses start over", "reason", reason, "last_sequence", s.Last)
}

// keepEpoch repeats a change of epoch that has failed or was undone. Stream updates are not conditional, so a
// node that was starting at the same time may have written the old metadata back.
func (g *Guard) keepEpoch(ctx context.Context, s State) {
	ctx, cancel := context.WithTimeout(ctx, annotateTimeout)
	defer cancel()
	// Failures are retried with the next sample. A restore of the old epoch has another creation time.
	if old := g.change.from; s.Created.Equal(old.Created) && s.epoch() == old.epoch() {
		_ = g.opts.Stream.Annotate(ctx, old.epoch(), g.change.metadata)
	} else if g.owesEpoch && g.change.metadata == nil {
		g.owesEpoch = g.beginEpoch(ctx, s, verdict{begins: true}) != nil
	}
}
