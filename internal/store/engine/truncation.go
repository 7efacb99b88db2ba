package engine

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/streams"
)

// MarkTruncated stores marks, by subject, in the metadata of STATUS. Calls must not overlap.
func (e *Engine) MarkTruncated(ctx context.Context, marks map[string]history.TruncationMark) error {
	return guardedStream{e: e}.manage(func(js jetstream.JetStream) error {
		return streams.UpdateMetadata(ctx, js, StreamStatus, func(info *jetstream.StreamInfo) bool {
			history.AddTruncationMarks(info.Config.Metadata, info.Created, info.State.FirstSeq, marks)
			return true
		})
	})
}
