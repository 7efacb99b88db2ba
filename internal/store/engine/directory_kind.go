package engine

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/streams"
)

// These keys are in the metadata of STATUS, which all nodes share and every release keeps.
const (
	metadataDirectoryKind     = "statuswire.directory"
	metadataDirectorySince    = "statuswire.directory_since"
	metadataDirectoryPrevious = "statuswire.directory_previous"
)

// DirectoryUse says which kind of directory decides who reads the stored statuses.
type DirectoryUse struct {
	Kind string // empty if only release 0.8 or earlier has used the stream
	// Previous and Since describe the last change between two recorded kinds. They are zero without one.
	Previous string
	Since    time.Time
}

// DirectoryUse returns the recorded use, and whether any status is stored.
func (e *Engine) DirectoryUse(ctx context.Context) (use DirectoryUse, hasStatuses bool, err error) {
	err = e.manageStreams(func(js jetstream.JetStream) error {
		info, err := streams.Current(ctx, js, StreamStatus)
		if err != nil {
			return err
		}
		use.Kind = info.Config.Metadata[metadataDirectoryKind]
		use.Previous = info.Config.Metadata[metadataDirectoryPrevious]
		use.Since, _ = time.Parse(time.RFC3339Nano, info.Config.Metadata[metadataDirectorySince])
		hasStatuses = info.State.Msgs > 0
		return nil
	})
	return use, hasStatuses, err
}

// RecordDirectoryUse stores the use, unless another node has just recorded the same kind.
func (e *Engine) RecordDirectoryUse(ctx context.Context, use DirectoryUse) error {
	metadata := map[string]string{metadataDirectoryKind: use.Kind}
	if use.Previous != "" {
		metadata[metadataDirectoryPrevious] = use.Previous
		metadata[metadataDirectorySince] = use.Since.UTC().Format(time.RFC3339Nano)
	}
	return e.manageStreams(func(js jetstream.JetStream) error {
		return streams.Annotate(ctx, js, StreamStatus, metadata, func(info *jetstream.StreamInfo) bool {
			return info.Config.Metadata[metadataDirectoryKind] != use.Kind
		})
	})
}
